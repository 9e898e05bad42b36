/* This version must match the one in meson.build; a test compares them. */
#ifndef NODE_VERSION_H
#define NODE_VERSION_H

#define DOUGONG_VERSION "0.4.0"

#endif

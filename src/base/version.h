/* This version must match the one in meson.build; a test compares them. */
#ifndef BASE_VERSION_H
#define BASE_VERSION_H

#define DOUGONG_VERSION "0.4.0"

#endif

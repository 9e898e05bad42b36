/* `dougong cert` makes an authority for tests, and certificates for nodes and clients. */
#ifndef VERBS_CERT_H
#define VERBS_CERT_H

/* Takes the arguments after the verb, and returns the exit status. */
int cert_run(int arg_count, char **args);

#endif

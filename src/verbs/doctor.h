/* `dougong doctor` asks all nodes for their checkups, and prints the diagnosis. */
#ifndef VERBS_DOCTOR_H
#define VERBS_DOCTOR_H

/* Takes the arguments after the verb, and returns the exit status. */
int doctor_run(int arg_count, char **args);

#endif

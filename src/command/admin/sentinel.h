/* The subcommands of SENTINEL that the node answers, as command.form has them. */
#ifndef COMMAND_ADMIN_SENTINEL_H
#define COMMAND_ADMIN_SENTINEL_H

/* Clients go wherever a message on this channel sends them (SENTINEL-4). */
#define SENTINEL_SWITCH_CHANNEL "+switch-master"

enum sentinel_question {
    SENTINEL_ADDRESS,
    SENTINEL_MASTER,
    SENTINEL_MASTERS,
    SENTINEL_MYID,
    SENTINEL_QUORUM,
    SENTINEL_REPLICAS,
    SENTINEL_ROLE, /* the command ROLE, on the port that is only a Sentinel */
    SENTINEL_SENTINELS,
};

#endif

/* The steps of take.c and delta.c, from which follow.c makes one or two files of a cut. */
#ifndef BACKUP_TAKE_INTERNAL_H
#define BACKUP_TAKE_INTERNAL_H

#include "model/format/cut_message.h"
#include "program/backup/take.h"
#include "program/backup/versions.h"
#include "program/client/retry.h"

/* This is what is to be pulled of one frozen group. */
struct take_section {
    enum cut_subject subject;
    uint32_t group;      /* its index in take.groups */
    uint64_t keys;       /* So many must come. */
    uint64_t removals;   /* The histories name so many keys as removed, up to its end. */
    size_t selection_at; /* in take.selections */
    size_t selection_size;
    uint8_t database;
};

struct take {
    struct client_link *link;
    struct backup_writer *writer;
    struct backup_take_options options;
    uint64_t every_ms; /* 0 unless it is a follower's */
    uint64_t pause_ms; /* Unless this is 0, copying pauses from that time of the link on. */
    bool (*must_pause)(void *owner); /* Unless it is NULL, it can end that wait early. */
    void *owner;
    uint64_t id;
    struct backup_manifest manifest;
    struct cut_summary groups[LIMIT_GROUPS]; /* one for each range of the manifest */
    struct buf catalog;                      /* the records of users and libraries */
    struct buf records;                      /* received, and not written yet */
    struct backup_versions versions;
    uint64_t catalog_versions; /* their sum from LEVEL_SWITCHOVER on, and otherwise 0 */
    uint64_t later_catalog_ms; /* From then on, the catalog need not be of the cut; or 0. */
    uint64_t script_cursor;
    struct buf lost; /* the groups that have failed the last probe, as the cluster lists them */
    int64_t backlog_steps;      /* how far those groups had come with their backlogs, or 0 */
    struct cut_request request; /* Its position and selection are valid only in `encoded`. */
    struct buf encoded;
    struct cut_reply reply; /* the last; its key is not kept */
    uint64_t keys_done;
    uint64_t keys_before; /* the current section */
    uint64_t keys_total;
    struct client_retry retry;
    struct buf sections; /* struct take_section, in the order of the file */
    struct buf selections;
    uint32_t section;
    bool is_in_section;
    struct cut_pull next_pull;
    uint32_t download_end; /* The download lacks this section. It is 0 if there is none. */
    uint32_t owed;         /* replies to pulls, on this connection */
};

/* Neither of these two uses the link. */
struct take *take_create(struct client_link *link, const struct backup_take_options *options);
void take_destroy(struct take *t);

/* Tells all nodes of the backup, once. */
MUST_CHECK enum status take_begin(struct take *t);
/* Freezes the groups, and fills in the manifest of a full or an incremental backup. */
MUST_CHECK enum status take_cut(struct take *t);
/* Has spent disks take a note before the cut, as they do after it (BACKUP-10). */
MUST_CHECK enum status take_announce(struct take *t);

/* Fails unless each group of the cut keeps a history. It is BUSY if they are about to. */
MUST_CHECK enum status take_check_history(struct take *t);
/* Has the cluster note that it descends from a cut of this branch (format/ancestry.h). */
MUST_CHECK enum status take_note_ancestor(struct take *t, uint64_t branch, uint64_t time_ms);

/* Forgets all sections. */
void take_plan_anew(struct take *t);
/* Adds a section, whose selection is at the end of t->selections. */
void take_plan(struct take *t, struct take_section section);
void take_plan_database(struct take *t, uint8_t database);
void take_plan_all(struct take *t);
bool take_has_section(const struct take *t);
/* Appends the next piece to t->records, which are whole if t->reply.next.offset is 0. */
MUST_CHECK enum status take_pull(struct take *t);

/* Writes the manifest and the catalog. */
MUST_CHECK enum status take_begin_file(struct take *t,
                                       struct backup_writer *writer,
                                       const struct backup_manifest *manifest);
/* Writes the sections and the trailer. INCOMPLETE is a pause, in which the link is free. */
MUST_CHECK enum status take_copy(struct take *t);

/* Sends DOUGONG BACKUP with these arguments, with little patience. */
MUST_CHECK enum status take_note(struct take *t, const char *word, uint64_t number);
/* Has the nodes release the frozen groups. If it is still connected then, no reply is owed. */
void take_end(struct take *t, bool is_complete);

/*
 * Reads the histories from the base to the cut, and plans the sections and the manifest of a delta.
 * If there can be none, it returns OK with the reason in `obstacle`, whose code is OK otherwise.
 */
MUST_CHECK enum status take_plan_delta(struct take *t,
                                       const struct backup_manifest *base,
                                       uint64_t memory_max,
                                       struct backup_manifest *out_manifest,
                                       struct error *obstacle);

#endif

/*
 * Intrusive, circular, doubly linked list. The head is a link of its own; an unlinked link points
 * to itself, so list_remove may be called twice.
 */
#ifndef BASE_LIST_H
#define BASE_LIST_H

#include <stdbool.h>
#include <stddef.h>

struct list {
    struct list *next;
    struct list *prev;
};

#define container_of(pointer, type, member)                                                        \
    ((type *)(void *)((char *)(pointer)-offsetof(type, member)))

#define list_each(item, head)                                                                      \
    for (struct list *item = (head)->next; item != (head); item = item->next)

/* The body may unlink or free its own link, but not the next one. */
#define list_each_safe(item, head)                                                                 \
    for (struct list *item = (head)->next, *item##_next = item->next; item != (head);              \
         item = item##_next, item##_next = item->next)

/* Unlinks each link before the body runs for it, so the body may free it or change the list. */
#define list_drain(item, head) for (struct list * item; (item = list_take_first(head)) != NULL;)

static inline void list_init(struct list *l)
{
    l->next = l;
    l->prev = l;
}

static inline bool list_is_empty(const struct list *l)
{
    return l->next == l;
}

/* Inserts l before `at`. If `at` is the head, l becomes the last link. */
static inline void list_insert_before(struct list *at, struct list *l)
{
    l->prev = at->prev;
    l->next = at;
    at->prev->next = l;
    at->prev = l;
}

static inline void list_append(struct list *head, struct list *l)
{
    list_insert_before(head, l);
}

static inline void list_remove(struct list *l)
{
    l->prev->next = l->next;
    l->next->prev = l->prev;
    list_init(l);
}

/* Unlinks and returns the first link, or returns NULL if the list is empty. */
static inline struct list *list_take_first(struct list *head)
{
    if (list_is_empty(head)) {
        return NULL;
    }
    struct list *first = head->next;
    list_remove(first);
    return first;
}

/* Moves all links of `from` to the end of `to`. */
static inline void list_move_all(struct list *to, struct list *from)
{
    if (list_is_empty(from)) {
        return;
    }
    from->next->prev = to->prev;
    to->prev->next = from->next;
    from->prev->next = to;
    to->prev = from->prev;
    list_init(from);
}

/* Does the same for a `to` that is not yet a list. Callbacks may then append to `from` again. */
static inline void list_take_all(struct list *to, struct list *from)
{
    list_init(to);
    list_move_all(to, from);
}

#endif

/* A worker copies large values into replies, so that the copy does not stall the loop. */
#include "base/assert.h"
#include "base/mem.h"
#include "storage/store/store_internal.h"

struct store_copied {
    size_t at;
    struct bytes bytes;
    struct blob *row; /* an owned reference that keeps `bytes` alive */
};

void store_copy_add(struct store_copy *c, size_t at, struct bytes bytes, struct blob *row)
{
    ensure(!c->is_running && blob_holds(row, bytes));
    c->items = mem_realloc(c->items, (c->count + 1) * sizeof c->items[0]);
    c->items[c->count++] = (struct store_copied){.at = at, .bytes = bytes, .row = blob_ref(row)};
}

static void copy_run(struct env_work *w)
{
    struct store_copy *c = container_of(w, struct store_copy, work);
    for (size_t i = 0; i < c->count; i++) {
        const struct store_copied *item = &c->items[i];
        memcpy(c->to.data + item->at, item->bytes.data, item->bytes.size);
    }
}

static void copy_done(struct env_work *w)
{
    struct store_copy *c = container_of(w, struct store_copy, work);
    c->is_running = false;
    c->store->jobs--;
    c->done(c);
}

void store_copy_start(struct store *s, struct store_copy *c)
{
    c->store = s;
    c->is_running = true;
    s->jobs++;
    c->work = (struct env_work){.run = copy_run, .done = copy_done, .crew = ENV_CREW_READ};
    env_work_submit(s->env, &c->work);
}

void store_copy_deinit(struct store_copy *c)
{
    for (size_t i = 0; i < c->count; i++) {
        blob_unref(c->items[i].row);
    }
    mem_free(c->items);
    buf_deinit(&c->to);
    *c = (struct store_copy){0};
}

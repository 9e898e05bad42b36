/* A backup is judged as one deal that reads all lists, and all keys that have an invariant. */
#include "sim/checkers/backup_image.h"
#include "sim/clients/connection.h"
#include "sim/clients/txn/words.h"

static void take(struct txn_client *c, struct item item, struct bytes reply)
{
    struct resp_value v = asker_take(&reply);
    if (!deal_take_value(c, &item, &v, &reply)) {
        world_fail(c->deals->world, "a backup has an impossible value for item %d", (int)item.kind);
    }
}

static void read_list(struct txn_client *c, enum item_kind kind, uint32_t list, struct bytes reply)
{
    size_t step = append_step(&c->deals->history, APPEND_READ, list);
    take(c, (struct item){.kind = kind, .step = step}, reply);
}

static void read_keys(struct txn_client *c, struct image *m, const char *prefix, struct item item)
{
    struct buf command;
    buf_init(&command, KIB);
    buf_append_text(&command, "MGET");
    for (unsigned i = 0; i < item.count; i++) {
        buf_printf(&command, " %s%u", prefix, i);
    }
    buf_append_text(&command, "\n");
    take(c, item, image_run(m, 0, buf_bytes(&command)));
    buf_deinit(&command);
}

void deals_judge_backup(struct deals *d, struct image *m, uint64_t began_us)
{
    struct txn_client c = {.deals = d, .index = d->txn_client_count, .began_us = began_us};
    uint32_t deal = append_begin(&d->history, c.index, began_us);
    for (uint32_t list = 0; list < d->history.key_count; list++) {
        enum shape shape = txn_client_shape(&c, list);
        const char *range = shape == SHAPE_LIST ? "LRANGE" : "ZRANGE";
        read_list(&c,
                  ITEM_GET,
                  list,
                  shape_has_string(shape) ? image_ask(m, "GET list%" PRIu32, list)
                                          : image_ask(m, "%s list%" PRIu32 " 0 -1", range, list));
        if (shape == SHAPE_SET) {
            read_list(&c, ITEM_MEMBERS, list, image_ask(m, "SMEMBERS members%" PRIu32, list));
        }
    }
    append_end(&d->history, deal, APPEND_DONE, d->world->now_us);
    read_keys(&c, m, "bank", (struct item){.kind = ITEM_ACCOUNTS, .count = d->options.accounts});
    read_keys(&c, m, "place", (struct item){.kind = ITEM_PLACES, .count = DEALS_PLACES});
    read_keys(&c, m, "trio", (struct item){.kind = ITEM_TRIO, .count = DEALS_TRIO});
    int64_t shelf = 0;
    (void)bytes_to_i64(bytes_of_text(DEALS_SHELF_DATABASE), &shelf);
    take(&c,
         (struct item){.kind = ITEM_SHELF_COUNT},
         image_run(m, (uint8_t)shelf, bytes_of_text("EXISTS shelf0 shelf1 shelf2\n")));
}

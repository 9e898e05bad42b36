/* Tests the order in which a rescue runs sequenced transactions (RESCUE-4). */
#include "program/rescue/ledger.h"
#include "replication/consensus/replica_rescue.h"
#include "shard/sequenced_world.h"

void replica_rescue_append(struct replica *r, struct bytes entry)
{
    CHECK(replica_propose(r, entry, NULL) > 0);
}

enum status replica_rescue_step(struct replica *r, struct error *error)
{
    (void)error;
    world_apply_all(&w);
    return r->apply_status;
}

TEST(a_rescue_keeps_their_order_and_drops_one_without_a_place)
{
    static struct choice choice;
    struct ledger ledger;
    struct error error;
    start_as(&w, GROUP, NULL);
    start_as(&sequencer, TXN_SEQUENCER, NULL);
    check_vote(1, "APPEND k a", YES);
    check_vote(2, "APPEND k b", YES);
    check_vote(3, "APPEND k c", YES);
    CHECK(place(3) == 0 && place(1) == 3);
    static struct node_copy copies[2];
    copies[0].shard = sequencer.shard;
    copies[1] = (struct node_copy){.shard = w.shard, .group = GROUP};
    choice.copies = copies;
    choice.copy_count = COUNT_OF(copies);
    choice.of_group[TXN_SEQUENCER] = &copies[0];
    choice.of_group[GROUP] = choice.of_slot[0] = &copies[1];
    ledger_init(&ledger, &choice, LEDGER_BYTES_MAX);
    w.store.is_starting = true; /* The store of a rescue never becomes ready. */
    CHECK_EQ(ledger_settle(&ledger, &copies[1], &error), STATUS_OK);
    w.store.is_starting = false;
    ledger_deinit(&ledger);
    check_command(&w, "GET k", "$2\r\nca\r\n");
    world_stop(&w);
    world_stop(&sequencer);
}

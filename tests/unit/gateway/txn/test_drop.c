/* Once a client is gone, its transactions do not start, but open attempts are finished. */
#include "txn_world.h"

TEST(drop_before_it_begins)
{
    struct world w;
    struct deal d;
    world_start(&w);
    submit(&w, &d, "set b 1;set c 2", "", false);
    drop_pipeline(&w);
    CHECK_EVENTS(&w, "not executed: \n");
    deal_end(&d);
    world_end(&w);
}

/* One has voted yes, the other was asked: both are told the outcome. */
TEST(drop_while_it_votes)
{
    struct world w;
    struct deal d;
    world_start(&w);
    submit(&w, &d, "set b 1;set c 2", "", false);
    raise_barrier(&w);
    answer_replies(&w, 1, TXN_STATE_YES, 1, "+OK\r\n");
    fake_env_forget(&w.env);
    drop_pipeline(&w);
    CHECK_EVENTS(&w, "");
    answer_replies(&w, 2, TXN_STATE_YES, 1, "+OK\r\n");
    fake_env_advance(&w.env, 1);
    CHECK_EVENTS(&w,
                 "barrier ends\n"
                 "committed: +OK +OK\n"
                 "g1 txncommit 1.1.1/0\n"
                 "g2 txncommit 1.1.1/0\n");
    answer(&w, 1, TXN_STATE_COMMITTED);
    answer(&w, 2, TXN_STATE_COMMITTED);
    deal_end(&d);
    world_end(&w);
}

/* After a conflict aborts the first attempt, no second attempt starts. */
TEST(drop_between_two_tries)
{
    struct world w;
    struct deal d;
    world_start(&w);
    submit(&w, &d, "set b 1;set c 2", "", false);
    raise_barrier(&w);
    answer_replies(&w, 1, TXN_STATE_YES, 1, "+OK\r\n");
    fake_env_forget(&w.env);
    answer(&w, 2, TXN_STATE_NO_CONFLICT);
    drop_pipeline(&w);
    CHECK_EVENTS(&w, "g1 txnabort 1.1.1/0\ng2 txnabort 1.1.1/0\n");
    fake_env_advance(&w.env, 1000);
    CHECK_EVENTS(&w, "barrier ends\nnot executed: \n");
    answer(&w, 1, TXN_STATE_ABORTED);
    answer(&w, 2, TXN_STATE_ABORTED);
    deal_end(&d);
    world_end(&w);
}

/* While its rows are being fetched, the transaction has only read and can still be dropped. */
TEST(drop_before_a_run_at_the_gateway)
{
    struct world w;
    struct deal d;
    world_start(&w);
    submit(&w, &d, "rename b c", "", false);
    raise_barrier(&w);
    answer_row(&w, 1, "x", 5);
    fake_env_forget(&w.env);
    drop_pipeline(&w);
    answer_row(&w, 2, NULL, 0);
    CHECK_EVENTS(&w, "barrier ends\nnot executed: \n");
    deal_end(&d);
    world_end(&w);
}

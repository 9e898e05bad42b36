#include "cluster/members/refusal.h"
#include "harness.h"

TEST(what_is_written_is_recognized)
{
    for (enum refusal r = 0; r < REFUSAL_UNKNOWN; r++) {
        CHECK_EQ(refusal_of(refusal_text(r)), r);
    }
}

TEST(sentences_of_older_builds_are_recognized)
{
    CHECK_EQ(refusal_of("this directory is new: use --join"), REFUSAL_FINAL);
    CHECK_EQ(refusal_of("it was emptied; use the directory it had"), REFUSAL_FINAL);
    CHECK_EQ(refusal_of("node number out of range"), REFUSAL_TOO_EARLY);
    CHECK_EQ(
        refusal_of("this node was removed from the cluster; to join again, empty its directory"),
        REFUSAL_REMOVED);
}

TEST(similar_sentences_are_unknown)
{
    CHECK_EQ(refusal_of(""), REFUSAL_UNKNOWN);
    CHECK_EQ(refusal_of("directory it had"), REFUSAL_UNKNOWN);
    CHECK_EQ(refusal_of(REFUSAL_ADVICE "."), REFUSAL_UNKNOWN);
    CHECK_EQ(refusal_of("not this node " REFUSAL_WAS_REMOVED), REFUSAL_UNKNOWN);
}

/*
 * Makes the tokens of Cyrus SASL for a user and a password, a line for each line of a server's.
 * ZooKeeper's C client logs in with that library, but Debian builds it without.
 */
#include <sasl/sasl.h>
#include <stdio.h>
#include <string.h>

int main(int argc, char **argv)
{
    sasl_callback_t asked[] = {{SASL_CB_USER},
                               {SASL_CB_AUTHNAME},
                               {SASL_CB_PASS},
                               {SASL_CB_LIST_END}};
    sasl_conn_t *conn = NULL;
    sasl_interact_t *questions = NULL;
    const char *token = NULL;
    unsigned size = 0;
    char line[4096];
    if (argc != 3 || sasl_client_init(asked) != SASL_OK ||
        sasl_client_new("zookeeper", "zk-sasl-md5", NULL, NULL, NULL, 0, &conn) != SASL_OK) {
        return 1;
    }
    int state = sasl_client_start(conn, "DIGEST-MD5", &questions, &token, &size, NULL);
    while (state == SASL_CONTINUE && fgets(line, sizeof line, stdin) != NULL) {
        unsigned length = (unsigned)strcspn(line, "\n");
        while ((state = sasl_client_step(conn, line, length, &questions, &token, &size)) ==
               SASL_INTERACT) {
            for (sasl_interact_t *q = questions; q->id != SASL_CB_LIST_END; q++) {
                q->result = argv[q->id == SASL_CB_PASS ? 2 : 1];
                q->len = (unsigned)strlen(q->result);
            }
        }
        printf("%.*s\n", (int)size, size > 0 ? token : "");
        fflush(stdout);
    }
    return state != SASL_OK;
}

#include "command/monitor_text.h"

#include "command/secret.h"

/* Escapes a string as Redis does for display. */
static void append_escaped(struct bytes text, struct buf *out)
{
    static const char letters[] = "\n\r\t\a\b";
    static const char names[] = "nrtab";
    for (size_t i = 0; i < text.size; i++) {
        char c = (char)text.data[i];
        const char *letter = c != '\0' ? strchr(letters, c) : NULL;
        if (letter != NULL) {
            buf_printf(out, "\\%c", names[letter - letters]);
        } else if (c == '\\' || c == '"') {
            buf_printf(out, "\\%c", c);
        } else if (c >= ' ' && c <= '~') {
            buf_append(out, &c, 1);
        } else {
            buf_printf(out, "\\x%02x", (unsigned)text.data[i]);
        }
    }
}

void monitor_append_quoted(const char *before, struct bytes text, size_t size_max, struct buf *out)
{
    size_t shown = MIN(text.size, size_max);
    buf_printf(out, "%s\"", before);
    append_escaped(bytes_of(text.data, shown), out);
    if (shown < text.size) {
        buf_printf(out, "... (%zu more bytes)", text.size - shown);
    }
    buf_append_text(out, "\"");
}

void monitor_append_call(const struct command_call *call, const char *caller, struct buf *out)
{
    size_t start = out->size;
    buf_printf(out, "[%u %s]", (unsigned)call->database, caller);
    for (size_t i = 0; i < call->arg_count; i++) {
        if (out->size - start >= LIMIT_MONITOR_LINE_BYTES) {
            buf_printf(out, " \"... (%zu more arguments)\"", call->arg_count - i);
            break;
        }
        bool is_secret = command_arg_is_secret(call->command, call->args, i);
        struct bytes arg = is_secret ? bytes_of_text(COMMAND_SECRET_SHOWN) : call->args[i];
        monitor_append_quoted(" ", arg, LIMIT_MONITOR_ARGUMENT_BYTES, out);
    }
}

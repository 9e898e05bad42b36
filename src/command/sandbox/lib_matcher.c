#include "command/sandbox/lib_matcher.h"

#include <ctype.h>

#define WORK_STEP 8u
#define STEPS_PER_PAYMENT 1024u
/* Comparing this many bytes counts as one step. */
#define BYTES_PER_STEP 32u
#define BLOCK_BYTES (1u * KIB)

/* A cursor tells how far the pattern and the subject are matched. */
struct cursor {
    const uint8_t *pattern;
    const uint8_t *at;
};

/* A choice is a repeated item that can still take another number of bytes. */
struct choice {
    const uint8_t *item;
    const uint8_t *repeater; /* the '*', '+', '?' or '-' behind the item */
    const uint8_t *at;       /* the end of what it has taken */
    const uint8_t *least;    /* how far a greedy item can retreat */
    struct capture_state state;
};

struct choices {
    size_t count;
    struct choice stack[LIMIT_SCRIPT_PATTERN_CHOICES];
};

/* ---- counting -------------------------------------------------------------------------------- */

static void pay(struct matcher *m)
{
    uint64_t steps = m->steps_unpaid;
    if (steps > m->steps_left) {
        run_exceed("ERR script needs too many steps to match a pattern");
    }
    m->steps_left -= steps;
    m->steps_unpaid = 0;
    run_spend(WORK_STEP * steps);
}

static inline void take_steps(struct matcher *m, uint64_t count)
{
    m->steps_unpaid += count;
    if (m->steps_unpaid >= STEPS_PER_PAYMENT) {
        pay(m);
    }
}

void matcher_init(struct matcher *m, lua_State *L, struct bytes subject, struct bytes pattern)
{
    m->L = L;
    m->subject = subject;
    m->pattern = pattern.data;
    m->steps_left = LIMIT_SCRIPT_PATTERN_STEPS + LIMIT_SCRIPT_PATTERN_STEPS_PER_BYTE * subject.size;
    m->steps_unpaid = 0;
    m->state = (struct capture_state){0};
}

static const uint8_t *subject_end(const struct matcher *m)
{
    return m->subject.data + m->subject.size;
}

static bool continues_with(struct matcher *m, const uint8_t *at, struct bytes text)
{
    if ((size_t)(subject_end(m) - at) < text.size) {
        return false;
    }
    for (size_t done = 0; done < text.size; done += BLOCK_BYTES) {
        size_t size = text.size - done < BLOCK_BYTES ? text.size - done : BLOCK_BYTES;
        take_steps(m, 1 + size / BYTES_PER_STEP);
        if (memcmp(at + done, text.data + done, size) != 0) {
            return false;
        }
    }
    return true;
}

/* ---- items that match one byte --------------------------------------------------------------- */

/* An upper-case letter names the complement of a class. What names no class stands for itself. */
static bool class_has(uint8_t name, uint8_t c)
{
    bool is_complement = name >= 'A' && name <= 'Z';
    switch (is_complement ? name - 'A' + 'a' : name) {
    case 'a':
        return (isalpha(c) != 0) != is_complement;
    case 'c':
        return (iscntrl(c) != 0) != is_complement;
    case 'd':
        return (isdigit(c) != 0) != is_complement;
    case 'l':
        return (islower(c) != 0) != is_complement;
    case 'p':
        return (ispunct(c) != 0) != is_complement;
    case 's':
        return (isspace(c) != 0) != is_complement;
    case 'u':
        return (isupper(c) != 0) != is_complement;
    case 'w':
        return (isalnum(c) != 0) != is_complement;
    case 'x':
        return (isxdigit(c) != 0) != is_complement;
    case 'z':
        return (c == 0) != is_complement;
    default:
        return name == c;
    }
}

/* The set begins with its opening bracket, and `end` is behind the closing one. */
static bool set_has(struct matcher *m, const uint8_t *set, const uint8_t *end, uint8_t c)
{
    bool is_complement = set[1] == '^';
    const uint8_t *bracket = end - 1;
    bool is_listed = false;
    for (const uint8_t *p = set + (is_complement ? 2 : 1); p < bracket && !is_listed;) {
        take_steps(m, 1);
        if (p[0] == '%') {
            is_listed = class_has(p[1], c);
            p += 2;
        } else if (bracket - p > 2 && p[1] == '-') {
            is_listed = c >= p[0] && c <= p[2];
            p += 3;
        } else {
            is_listed = c == p[0];
            p += 1;
        }
    }
    return is_listed != is_complement;
}

/* A closing bracket in the first place is a member of the set. */
static const uint8_t *skip_set(struct matcher *m, const uint8_t *set)
{
    const uint8_t *first = set + (set[1] == '^' ? 2 : 1);
    const uint8_t *p = first;
    while (p == first || *p != ']') {
        if (*p == '\0') {
            lib_fail(m->L, "malformed pattern (missing ']')");
        }
        take_steps(m, 1);
        p += p[0] == '%' && p[1] != '\0' ? 2 : 1;
    }
    return p + 1;
}

static const uint8_t *skip_item(struct matcher *m, const uint8_t *item)
{
    if (item[0] == '%' && item[1] == '\0') {
        lib_fail(m->L, "malformed pattern (ends with '%%')");
    }
    return item[0] == '[' ? skip_set(m, item) : item + (item[0] == '%' ? 2 : 1);
}

static inline bool item_matches(struct matcher *m,
                                const uint8_t *item,
                                const uint8_t *end,
                                const uint8_t *at)
{
    if (at == subject_end(m)) {
        return false;
    }
    if (item[0] == '[') {
        return set_has(m, item, end, *at);
    }
    return item[0] == '%' ? class_has(item[1], *at) : item[0] == '.' || item[0] == *at;
}

/* ---- repetition ------------------------------------------------------------------------------ */

static void remember(struct matcher *m, struct choices *choices, struct choice choice)
{
    if (choices->count == LIMIT_SCRIPT_PATTERN_CHOICES) {
        run_exceed("ERR script matches a pattern with too many repeated items");
    }
    choice.state = m->state;
    choices->stack[choices->count++] = choice;
}

/* Matches an item with its repeater, if it has one. Only '-' begins with as little as it can. */
static bool match_item(struct matcher *m, struct choices *choices, struct cursor *c)
{
    const uint8_t *item = c->pattern;
    const uint8_t *end = skip_item(m, item);
    if (*end != '*' && *end != '+' && *end != '?' && *end != '-') {
        bool is_matched = item_matches(m, item, end, c->at);
        *c = (struct cursor){end, c->at + is_matched};
        return is_matched;
    }
    const uint8_t *least = c->at + (*end == '+');
    const uint8_t *at = c->at;
    while (*end != '-' && (*end != '?' || at == c->at) && item_matches(m, item, end, at)) {
        take_steps(m, 1);
        at++;
    }
    if (at > least || *end == '-') {
        remember(m, choices, (struct choice){item, end, at, least, {0}});
    }
    *c = (struct cursor){end + 1, at};
    return at >= least;
}

/* Moves the cursor to the next alternative of the latest choice that still has one. */
static bool backtrack(struct matcher *m, struct choices *choices, struct cursor *c)
{
    for (; choices->count > 0; choices->count--) {
        struct choice *choice = &choices->stack[choices->count - 1];
        bool is_lazy = *choice->repeater == '-';
        if (is_lazy ? item_matches(m, choice->item, choice->repeater, choice->at)
                    : choice->at > choice->least) {
            choice->at += is_lazy ? 1 : -1;
            *c = (struct cursor){choice->repeater + 1, choice->at};
            /* A pattern has no branches, so captures that were closed by then are unchanged. */
            m->state = choice->state;
            return true;
        }
    }
    return false;
}

/* ---- captures and other special items -------------------------------------------------------- */

static void open_capture(struct matcher *m, struct cursor *c)
{
    struct capture_state *s = &m->state;
    if (s->count == LUA_MAXCAPTURES) {
        lib_fail(m->L, "too many captures");
    }
    if (c->pattern[1] == ')') {
        s->positions |= 1u << s->count;
        c->pattern += 2;
    } else {
        s->open |= 1u << s->count;
        c->pattern += 1;
    }
    m->captures[s->count++] = bytes_of(c->at, 0);
}

static void close_capture(struct matcher *m, struct cursor *c)
{
    if (m->state.open == 0) {
        lib_fail(m->L, "invalid pattern capture");
    }
    int innermost = 31 - __builtin_clz(m->state.open);
    m->state.open ^= 1u << innermost;
    m->captures[innermost].size = (size_t)(c->at - m->captures[innermost].data);
    c->pattern += 1;
}

/* Matches "%1" to "%9". */
static bool match_capture_again(struct matcher *m, struct cursor *c)
{
    uint32_t index = (uint32_t)c->pattern[1] - '1';
    if (index >= m->state.count || (m->state.open >> index & 1) != 0) {
        lib_fail(m->L, "invalid capture index");
    }
    if ((m->state.positions >> index & 1) != 0 || !continues_with(m, c->at, m->captures[index])) {
        return false;
    }
    *c = (struct cursor){c->pattern + 2, c->at + m->captures[index].size};
    return true;
}

/* Matches "%bxy". */
static bool match_balanced(struct matcher *m, struct cursor *c)
{
    if (c->pattern[2] == '\0' || c->pattern[3] == '\0') {
        lib_fail(m->L, "unbalanced pattern");
    }
    uint8_t opener = c->pattern[2];
    uint8_t closer = c->pattern[3];
    if (*c->at != opener) {
        return false;
    }
    size_t depth = 1;
    const uint8_t *at = c->at + 1;
    for (; depth > 0 && at < subject_end(m); at++) {
        take_steps(m, 1);
        depth = *at == closer ? depth - 1 : depth + (*at == opener);
    }
    *c = (struct cursor){c->pattern + 4, at};
    return depth == 0;
}

/* Matches "%f[set]". The subject counts as having a zero byte before and behind it. */
static bool match_frontier(struct matcher *m, struct cursor *c)
{
    const uint8_t *set = c->pattern + 2;
    if (*set != '[') {
        lib_fail(m->L, "missing '[' after '%%f' in pattern");
    }
    c->pattern = skip_set(m, set);
    uint8_t before = c->at > m->subject.data ? c->at[-1] : 0;
    return !set_has(m, set, c->pattern, before) && set_has(m, set, c->pattern, *c->at);
}

/* ---- searching ------------------------------------------------------------------------------- */

/* Matches the next part of the pattern. If that fails, the cursor is of no use. */
static bool advance(struct matcher *m, struct choices *choices, struct cursor *c)
{
    uint8_t first = c->pattern[0];
    uint8_t second = c->pattern[1];
    if (first == '(') {
        open_capture(m, c);
        return true;
    }
    if (first == ')') {
        close_capture(m, c);
        return true;
    }
    if (first == '$' && second == '\0') {
        c->pattern++;
        return c->at == subject_end(m);
    }
    if (first == '%' && second == 'b') {
        return match_balanced(m, c);
    }
    if (first == '%' && second == 'f') {
        return match_frontier(m, c);
    }
    if (first == '%' && isdigit(second)) {
        return match_capture_again(m, c);
    }
    return match_item(m, choices, c);
}

/* As in Lua 5.1, a pattern ends at its first zero byte. */
static bool match_at(struct matcher *m, struct choices *choices, const uint8_t *start)
{
    struct cursor c = {m->pattern, start};
    m->state = (struct capture_state){0};
    choices->count = 0;
    while (*c.pattern != '\0') {
        take_steps(m, 1);
        if (!advance(m, choices, &c) && !backtrack(m, choices, &c)) {
            return false;
        }
    }
    m->match = bytes_of(start, (size_t)(c.at - start));
    return true;
}

/* The choices are large. They must not be on the stack while gsub calls a function. */
__attribute__((noinline)) bool matcher_search(struct matcher *m, size_t from, bool is_anchored)
{
    struct choices choices;
    size_t last = is_anchored ? from : m->subject.size;
    bool is_found = false;
    for (size_t start = from; start <= last && !is_found; start++) {
        is_found = match_at(m, &choices, m->subject.data + start);
    }
    pay(m);
    return is_found;
}

bool matcher_search_plain(struct matcher *m, size_t from, struct bytes text)
{
    bool is_found = false;
    for (size_t at = from; at + text.size <= m->subject.size && !is_found; at++) {
        if (text.size > 0) {
            at += lib_find_byte(bytes_of(m->subject.data + at, m->subject.size - at), *text.data);
        }
        take_steps(m, 1);
        m->match = bytes_of(m->subject.data + at, text.size);
        is_found = continues_with(m, m->match.data, text);
    }
    pay(m);
    return is_found;
}

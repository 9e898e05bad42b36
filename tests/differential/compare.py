"""Whether two replies say the same. Most must be equal; the rest are listed here, each with how.

Known differences are not here but in known_differences.toml: this file is about replies that two
runs of the same redis-server would not repeat.
"""

import re

import values

TOLERANCE_MS = 8000
TOLERANCE_S = 9
DOUBLE = re.compile(rb"-?\d+(\.\d+)?(e[+-]\d+)?")
SCALARS = "$=:,#(+"


def exact(reference, subject):
    return reference == subject


def unordered(reference, subject):
    """Arrays whose order means nothing."""
    if reference[0] != subject[0] or not reference[1] or not subject[1]:
        return reference == subject
    return sorted(map(repr, reference[1])) == sorted(map(repr, subject[1]))


def canonical(reply):
    kind, value = reply
    if kind in "*~" and value is not None:
        return kind, sorted(map(canonical, value), key=repr)
    return reply


def unordered_deep(reference, subject):
    """Flags, categories and subcommands come in any order, and Redis shuffles them at its start."""
    return canonical(reference) == canonical(subject)


def unordered_pairs(reference, subject):
    """The same for names and values one after the other."""
    if reference[0] != subject[0] or reference[0] not in "*%" or not reference[1] or not subject[1]:
        return reference == subject
    pairs = [sorted(zip(r[1][::2], r[1][1::2])) for r in (reference, subject)]
    return pairs[0] == pairs[1]


def near(tolerance, exact_points):
    def compare(reference, subject):
        if reference[0] != ":" or subject[0] != ":":
            return reference == subject
        a, b = reference[1], subject[1]
        if a == b:
            return True
        return min(a, b) >= 0 and abs(a - b) <= tolerance and a not in exact_points

    return compare


def each(comparer):
    """Arrays with a time for each field."""

    def compare(reference, subject):
        if reference[0] != "*" or subject[0] != "*" or len(reference[1]) != len(subject[1]):
            return reference == subject
        return all(map(comparer, reference[1], subject[1]))

    return compare


def same_type(reference, subject):
    """The value is the server's own business."""
    if reference[0] != subject[0] or reference[0] == "-":
        return reference == subject
    return (reference[1] is None) == (subject[1] is None)


def field_names(reply):
    """Names in texts like those of CLIENT LIST and INFO."""
    text = (reply[1] or b"").decode("latin-1")
    if text.startswith("#") or "\r\n" in text:
        return sorted(set(re.findall(r"^([a-z_0-9]+):", text, re.M)))
    return re.findall(r"(?:^| )([a-z-]+)=", text.split("\n")[0])


def same_names(reference, subject):
    if reference[0] not in "$=" or subject[0] not in "$=":
        return reference == subject
    return reference[0] == subject[0] and field_names(reference) == field_names(subject)


def sections(reply):
    return re.findall(rb"^# (\w+)", reply[1] or b"", re.M)


def same_sections(reference, subject):
    """INFO: what each field says, and how many there are, is tested elsewhere."""
    if reference[0] not in "$=" or subject[0] not in "$=":
        return reference == subject
    return reference[0] == subject[0] and sections(reference) == sections(subject)


def same_hello(reference, subject):
    """All but the connection's number, and the server's version and modules."""
    if reference[0] not in "*%" or not reference[1]:
        return reference == subject
    return reference[0] == subject[0] and without_own(reference[1]) == without_own(subject[1])


def without_own(elements):
    own = [elements.index(("$", name)) + 1 for name in (b"id", b"version", b"modules")]
    return [element[0] if at in own else element for at, element in enumerate(elements)]


BY_COMMAND = {
    b"KEYS": unordered,
    b"TTL": near(TOLERANCE_S, set()),
    b"PTTL": near(TOLERANCE_MS, set()),
    b"EXPIRETIME": near(TOLERANCE_S, {t // 1000 for t in values.exact_times_ms()}),
    b"PEXPIRETIME": near(TOLERANCE_MS, values.exact_times_ms()),
    b"HELLO": same_hello,
    b"TIME": same_type,
    b"LASTSAVE": same_type,
    b"RANDOMKEY": same_type,
    b"DUMP": same_type,
    b"FUNCTION DUMP": same_type,
    b"INFO": same_sections,
    b"MEMORY USAGE": same_type,
    # After RESTORE with IDLETIME, even a command that fails is a use in Dougong.
    b"OBJECT IDLETIME": near(float("inf"), set()),
    b"CLIENT ID": same_type,
    b"CLIENT INFO": same_names,
    b"CLIENT LIST": same_names,
    b"SLOWLOG LEN": same_type,
    b"CONFIG GET": unordered_pairs,
    b"COMMAND INFO": unordered_deep,
    b"COMMAND LIST": unordered,
}
for _name in (b"TTL", b"PTTL", b"EXPIRETIME", b"PEXPIRETIME"):
    BY_COMMAND[b"H" + _name] = each(BY_COMMAND[_name])


def comparer_of(command):
    if not command:
        return exact
    name = command[0].upper()
    if len(command) > 1:
        found = BY_COMMAND.get(name + b" " + command[1].upper())
        if found:
            return found
    return BY_COMMAND.get(name, exact)


def is_short_form(text, long):
    """Smaller integers are written alike, and may have more digits than a double."""
    if not (text and DOUBLE.fullmatch(text)) or text.endswith(b".0"):
        return False
    is_double = not text.lstrip(b"-").isdigit() or abs(float(text)) >= 1e17
    return is_double and b"%.17g" % float(text) == long


def shortened(reference, subject):
    """Redis 7.0 writes a double with 17 digits. Where the subject has the same number in the
    shortest form, as later versions do, that takes its place."""
    (kind, value), (other_kind, other) = reference, subject
    if isinstance(value, list) and isinstance(other, list) and len(value) == len(other):
        return kind, list(map(shortened, value, other))
    if kind not in "$," or kind != other_kind or not value or not other:
        return reference
    # The scripts show the replies that they get within a text, each in quotes.
    parts, others = value.split(b'"'), other.split(b'"')
    is_same = len(parts) == len(others) and all(
        long == text or is_short_form(text, long) for long, text in zip(parts, others)
    )
    return subject if is_same else reference


def are_same(command, reference, subject):
    return reference == subject or comparer_of(command)(shortened(reference, subject), subject)


def are_same_contents(command, reference, subject):
    """For the final state, where it is not known whether a hash or a set has an order."""
    comparer = {b"HGETALL": unordered_pairs, b"SMEMBERS": unordered}.get(command[0])
    return reference == subject or (comparer or comparer_of(command))(
        shortened(reference, subject), subject
    )

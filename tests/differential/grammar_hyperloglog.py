"""HyperLogLog commands, whose strings must agree with those of Redis byte for byte.

They have keys of their own, because Redis keeps a part of a PFADD that fails on a corrupt string.
"""

from generator import production
from sequence import Step

REGISTERS = 16384
DENSE, SPARSE = 0, 1
STALE = 1 << 63
SCRATCH = b"hll-scratch"
# Its hash has so many trailing zeros that no sparse run can hold the value.
RARE_ELEMENT = bytes.fromhex("61eba9e22cb27122")


def key(g) -> bytes:
    return g.pick([b"{%s}hll" % g.tag.encode(), b"{%s}hll2" % g.tag.encode(), b"hll", b"hll2"])


def sources(g, least: int) -> list[bytes]:
    return [g.key() if g.chance(0.1) else key(g) for _ in range(g.random.randint(least, 4))]


def elements(g) -> list[bytes]:
    if g.chance(0.7):
        return [RARE_ELEMENT if g.chance(0.02) else g.value() for _ in range(g.pick([0, 1, 1, 3]))]
    first = g.random.randrange(3000)
    return [b"e%d" % (first + n) for n in range(g.pick([20, 20, 300, 800, 1650]))]


def header(encoding: int, count: int = STALE) -> bytes:
    return b"HYLL" + bytes([encoding, 0, 0, 0]) + count.to_bytes(8, "little")


def dense(g) -> bytes:
    """Has registers that no realistic number of elements would give."""
    low = g.pick([0, 0, 5, 30, 45, 50, 51, 60])
    quads = []
    for _ in range(16):
        registers = [min(low + g.random.randrange(4), 63) for _ in range(4)]
        quads.append(sum(r << 6 * n for n, r in enumerate(registers)).to_bytes(3, "little"))
    return b"".join(g.random.choices(quads, k=REGISTERS // 4))


def sparse(g) -> bytes:
    """Has runs that could be shorter, and so many neighbors that edits split and join them."""
    codes = g.pick([b"\x00\x01\x80\x80\x81\x83\x84", b"\x00\x80\x82", b"\x3f\x09\x80\xff"])
    runs, left = bytearray(), REGISTERS
    while left > 64:
        code = g.pick(codes)
        runs.append(code)
        left -= (code & 3 if code & 0x80 else code) + 1
    return bytes(runs) + ((0x4000 + left - 1).to_bytes(2, "big") if left else b"")


def forged(g) -> bytes:
    count = g.pick([STALE, STALE, STALE + 7, 0, 12345])
    if g.chance(0.35):
        return header(DENSE, count) + dense(g)
    return header(SPARSE, count) + sparse(g)


def broken(g) -> bytes:
    head = header(SPARSE, g.pick([STALE, STALE, 5]))
    runs = [b"", b"\x5f\xff", b"\x7f\xfe", b"\x7f\xff\x00", b"\x7f\xffhello", b"\x7f\xfe\x83"]
    others = [head[:15], header(2) + b"\x7f\xff", header(DENSE) + b"\x7f\xff", b"X" + head[1:]]
    return head + g.pick(runs) if g.chance(0.7) else g.pick(others)


def count_a_copy(source: bytes) -> list:
    """Redis caches the count of a single key in its string, so that key must not stay."""
    return [[b"COPY", source, SCRATCH], [b"PFCOUNT", SCRATCH], [b"DEL", SCRATCH]]


@production(3)
def pfadd(g) -> list:
    return [b"PFADD", key(g), *elements(g)]


@production(2)
def pfcount(g) -> Step:
    if g.chance(0.5):
        return Step([[b"PFCOUNT", *sources(g, 2)]])
    return Step(count_a_copy(sources(g, 1)[0]))


@production(1.5)
def pfmerge(g) -> Step:
    destination = key(g)
    before = g.pick([[], [], [[b"DEL", destination]], [[b"EXPIREAT", destination, b"4102444800"]]])
    return Step([*before, [b"PFMERGE", destination, *sources(g, 0)], [b"GET", destination]])


@production(0.5)
def pf_multi(g) -> Step:
    watched = key(g)
    body = [
        [b"PFADD", key(g), *elements(g)],
        [b"PFMERGE", key(g), *sources(g, 0)],
        [b"PFCOUNT", *sources(g, 2)],
    ]
    before = [[b"WATCH", watched], [b"PFADD", watched, *elements(g)[:1]]] if g.chance(0.5) else []
    return Step([*before, [b"MULTI"], *body, [b"EXEC"]])


@production(0.4)
def pf_forged(g) -> Step:
    target = key(g)
    add = [b"PFADD", target, *elements(g)]
    return Step([[b"SET", target, forged(g)], *count_a_copy(target), add, [b"GET", target]])


@production(0.6)
def pf_wrong(g) -> Step:
    fill = g.pick([[b"SET", SCRATCH, broken(g)]] * 4 + [[b"RPUSH", SCRATCH, b"x"]])
    tries = [
        [b"PFADD", SCRATCH, *elements(g)[:1]],
        [b"PFCOUNT", key(g), SCRATCH],
        [b"PFMERGE", key(g), SCRATCH],
        [b"PFMERGE", SCRATCH, key(g)],
        [g.pick([b"PFADD", b"PFCOUNT", b"PFMERGE"])],
    ]
    return Step([fill, *tries, [b"GET", SCRATCH], [b"PFCOUNT", SCRATCH], [b"DEL", SCRATCH]])

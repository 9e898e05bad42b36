"""Geo commands. They have keys of their own, so that other productions do not destroy the points."""

from generator import production
from sequence import Step

LATITUDE_MAX = 85.05112878
# The date line, both edges near the poles, the latitudes where grids get coarser, and plain ones.
PLACES = [
    (13.4, 38.1), (0, 0), (180, 0), (-180, 40), (179.9, -85), (20, 85.05), (-70, 66), (100, -80),
    (90, 42.52556439), (-122.3, -47.6),
]  # fmt: skip
CORNERS = [(x, y) for x in (-180, 0, 180) for y in (-LATITUDE_MAX, 0, LATITUDE_MAX)]
SPREADS = [0.05, 0.05, 1, 1, 20, 200]  # in degrees
METERS_PER_DEGREE = 111_000
UNITS = {"m": 1, "km": 1000, "ft": 0.3048, "mi": 1609.34}
ODD_LENGTHS = "0 -0 1e-320 0.3 5000 10018 20037.8 40076 1e9 1e308 inf -1 nan x".split()
ODD_DEGREES = "180.0000001 -181 85.05112879 -90 1e30 inf nan x 0x10 1e-400".split()
ODD_SCORES = "-1 1.5 inf -inf 1e30 -1e30 1.8e19 4503599627370496 9223372036854775808".split()
NAMES = [b"store", b"STOREDIST", b"count", b"", b"\x00\xff", b"long" * 20]
WITH = ["WITHDIST", "WITHHASH", "WITHCOORD"]
SPOIL_CHANCE = 0.08
COMMANDS = """GEOADD GEOPOS GEOHASH GEODIST GEOSEARCH GEOSEARCHSTORE GEORADIUS GEORADIUS_RO
    GEORADIUSBYMEMBER GEORADIUSBYMEMBER_RO""".split()


def encoded(words: list) -> list[bytes]:
    return [word if isinstance(word, bytes) else str(word).encode() for word in words]


class Scene:
    """Commands on a key whose points lie around one place."""

    def __init__(self, g) -> None:
        self.g = g
        self.keys = [b"{%s}geo" % g.tag.encode(), b"{%s}geo2" % g.tag.encode(), b"geo", b"store"]
        self.key = g.pick(self.keys)
        self.place = g.pick(PLACES)
        self.spread = g.pick(SPREADS)
        self.size = g.pick([3, 12, 40, 128, 129, 300])
        # Redis leaves equal distances in no fixed order when COUNT cuts the result short.
        self.has_ties = g.chance(0.3)

    def point(self) -> list:
        g = self.g
        if self.has_ties and g.chance(0.2):
            return list(g.pick([*CORNERS, self.place]))
        x, y = (at + g.random.uniform(-self.spread, self.spread) for at in self.place)
        while abs(y) > LATITUDE_MAX:
            y = (2 if y > 0 else -2) * LATITUDE_MAX - y
        return [(x + 180) % 360 - 180, y]

    def any_point(self) -> list:
        point = self.point()
        if self.g.chance(0.04):
            point[self.g.pick([0, 1])] = self.g.pick(ODD_DEGREES)
        return point

    def member(self) -> bytes:
        g = self.g
        return g.pick(NAMES) if g.chance(0.1) else b"m%d" % g.random.randrange(self.size)

    def source(self) -> bytes:
        return self.key if self.g.chance(0.95) else self.g.key()

    def unit(self) -> bytes:
        return self.g.word(self.g.pick(list(UNITS)) if self.g.chance(0.98) else "yd")

    def lengths(self, count: int) -> list:
        g = self.g
        unit = self.unit()
        usual = self.spread * METERS_PER_DEGREE / UNITS.get(unit.decode().lower(), 1)
        return [
            g.pick(ODD_LENGTHS) if g.chance(0.15) else usual * 2 ** g.random.uniform(-4, 2)
            for _ in range(count)
        ] + [unit]

    def options(self, stores: bool) -> list[list]:
        g = self.g
        options = [[g.word(word)] for word in WITH if g.chance(0.02 if stores else 0.4)]
        options += [[g.word(word)] for word in ("ASC", "DESC") if g.chance(0.3)]
        count = [g.word("COUNT"), g.pick([1, 2, 7, 130]) if g.chance(0.9) else g.integer()]
        if g.chance(0.2):
            options += [count, [g.word("ANY")]]
        elif g.chance(0.3) and not self.has_ties:
            options.append(count)
        return options

    def shuffled(self, options: list[list]) -> list:
        self.g.random.shuffle(options)
        return [word for option in options for word in option]

    def destination(self) -> bytes:
        return self.g.pick([key for key in self.keys if key != self.key])

    def fill(self) -> list[list]:
        points = [word for i in range(self.size) for word in (*self.point(), b"m%d" % i)]
        return [["DEL", self.key], ["GEOADD", self.key, *points]]

    def geoadd(self) -> list:
        g = self.g
        flags = [g.word(flag) for flag in ("NX", "XX", "CH") if g.chance(0.3)]
        points = [w for _ in range(g.pick([1, 1, 3])) for w in (*self.any_point(), self.member())]
        return ["GEOADD", self.key, *flags, *points]

    def zadd(self) -> list:
        if not self.has_ties:
            return ["ZREM", self.key, self.member()]
        return ["ZADD", self.key, self.g.pick(ODD_SCORES), self.member()]

    def geopos(self) -> list:
        members = [self.member() for _ in range(self.g.pick([0, 1, 4]))]
        return [self.g.pick(["GEOPOS", "GEOHASH"]), self.source(), *members]

    def geodist(self) -> list:
        unit = [self.unit()] * self.g.pick([0, 1])
        return ["GEODIST", self.source(), self.member(), self.member(), *unit]

    def geosearch(self) -> list:
        g = self.g
        stores = g.chance(0.35)
        options = self.options(stores)
        for _ in range(g.pick([1] * 20 + [0, 2])):
            by_member = ["FROMMEMBER", self.member()]
            options.append(by_member if g.chance(0.4) else ["FROMLONLAT", *self.any_point()])
        for _ in range(g.pick([1] * 20 + [0, 2])):
            options.append(g.pick([["BYRADIUS", *self.lengths(1)], ["BYBOX", *self.lengths(2)]]))
        options += [[g.word("STOREDIST")]] if g.chance(0.5 if stores else 0.02) else []
        name = ["GEOSEARCHSTORE", self.destination()] if stores else ["GEOSEARCH"]
        return [*name, self.source(), *self.shuffled(options)]

    def georadius(self) -> list:
        g = self.g
        name, center = g.pick(
            [("GEORADIUS", self.any_point()), ("GEORADIUSBYMEMBER", [self.member()])]
        )
        stores = g.pick([0, 0, 0, 1, 1, 2])
        name += "_RO" if g.chance(0.05 if stores else 0.4) else ""
        options = self.options(stores > 0)
        options += [
            [g.word(g.pick(["STORE", "STOREDIST"])), self.destination()] for _ in range(stores)
        ]
        return [name, self.source(), *center, *self.lengths(1), *self.shuffled(options)]

    def command(self) -> list[bytes]:
        g = self.g
        simple = [self.geoadd, self.zadd, self.geopos, self.geodist]
        words = encoded(g.pick(simple if g.chance(0.3) else [self.geosearch, self.georadius])())
        if words[0].startswith(b"GEO") and g.chance(SPOIL_CHANCE):
            spoiled = g.spoil(words)
            # Without its ANY a search might show the order of ties.
            return words if self.has_ties and b"any" in map(bytes.lower, words) else spoiled
        return words

    def step(self) -> Step:
        g = self.g
        if g.chance(0.85):
            commands = [self.command()]
        else:
            watch = [["WATCH", g.pick(self.keys)], self.command()] * g.pick([0, 1])
            commands = [*watch, ["MULTI"], *(self.command() for _ in range(3)), ["EXEC"]]
        if any(b"STORE" in word.upper() for command in commands for word in encoded(command)):
            commands += [
                ["ZRANGE", key, 0, -1, "WITHSCORES"] for key in self.keys if key != self.key
            ]
        return Step([encoded(command) for command in commands])


@production(1)
def geo(g) -> list[Step]:
    scene = Scene(g)
    fill = Step([encoded(command) for command in scene.fill()])
    return [fill, *(scene.step() for _ in range(10)), Step([[b"DEL", *scene.keys]])]


@production(1)
def geo_elsewhere(g) -> Step:
    """Its key is absent or of another type, and stays so."""
    scene = Scene(g)
    scene.key = g.key()
    reads = [scene.geopos(), scene.geodist(), scene.geosearch(), scene.georadius()]
    command = g.pick([*reads, ["GEOADD", scene.key, "XX", *scene.any_point(), scene.member()]])
    return Step([encoded(command)])


@production(0.3)
def geo_about(g) -> list:
    if g.chance(0.5):
        return ["COMMAND", "INFO", g.pick(COMMANDS)]
    store = [g.pick(["STORE", "STOREDIST"]), g.key()] * g.pick([0, 1])
    return ["COMMAND", "GETKEYSANDFLAGS", "GEORADIUSBYMEMBER", g.key(), "store", 1, "m", *store]

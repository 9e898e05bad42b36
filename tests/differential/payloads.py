"""What RESTORE is given: payloads of redis-server 7.0.15, and hand-made ones."""

POLYNOMIAL = 0x95AC9329AC4BC9B5  # CRC-64 of Jones, reflected
VERSION = 10
TYPE_STRING = 0

# DUMP of "", 10, -129, 40000, 2147483647, "hello world", 200 times "a", 500 times "ab".
WRITTEN_BY_REDIS = [
    bytes.fromhex(text)
    for text in (
        "00000a005d9b5c400f7fa2da",
        "00c00a0a006e9f57450eae63bb",
        "00c17fff0a001760822854808480",
        "00c2409c00000a0009cd631ff3b98cf2",
        "00c2ffffff7f0a002c74e59ee02eada1",
        "000b68656c6c6f20776f726c640a000bfc49b9a6c7a034",
        "00c30940c8016161e0bb000161610a001f99f72e01b20de3",
        "00c31343e802616261e0ff01e0ff01e0ff01e0c2010161620a00b47609dbfd1d6016",
    )
]
# Collections in the packed and the old encodings, each with its source.
COLLECTIONS = [
    bytes.fromhex(text)
    for text in (
        # Type 1, built from the format's description.
        "01030161c0fb1e000000000000000000000000000000000000000000000000000000000000060026147ba09f"
        "d35ca9",
        # Type 3, built from the format's description.
        "0308016103312e350162ff0163fec0070133c00a01331e000000000000000000000000000000000000000000"
        "000000000000000000172d392e39393939393939393939393939393935652d303801640531652b333001650a"
        "35303030303030303030060086f3666ee510610a",
        # Type 9, built from the format's description.
        "09404104017a010031016100022e2e013704002d333030016d28000000000000000000000000000000000000"
        "0000000000000000000000000000000000000000000000ff0200f3dc0be228d1555f",
        # Type 10, built from the format's description.
        "0a313100000010000000030000016103fefb031e000000000000000000000000000000000000000000000000"
        "000000000000ff060072eeecc4e9f1f48e",
        # Type 11, from Redis 7.0.15.
        "0b0e020000000300000000800500ff7f0a00ad5b6beec25c1224",
        # Type 12, from Redis 6.2.6.
        "0cc3405b407c047c0000007620030c100000016203042d696e66061e200fe012000520172d392e39e0050012"
        "35652d30381901610303312e3505fb02f402f8200308016503e000f2052a01204d0e0a0164030531652b3330"
        "0701630303206700ff0900427ad4f3b43d0494",
        # Type 13, from Redis 6.2.6.
        "0dc328404804480000001d200316080000017a03f2020161030002f802c0d4fe04016d03282019e01b000100"
        "ff0900a94ada8d8f22ef7e",
        # Type 14, from Redis 6.2.6.
        "0e01c34074420f040f0200000720031f150000016103f102fd02fe0d03fe7f03c0800004feff03c07fff04c0"
        "ff0f04c00100f020030f1004f000800005d0ffff7fff06e00000200c2000000a4009400009800a0330303705"
        "00023f400de032000341404000e036000243412ce03641e0e40002fe2f0122000162ff090056f58ceb614187"
        "cc",
        # Type 16, from Redis 7.0.15.
        "10c322404318430000000800817a02010181610280010701ded402816d02a82017e01c000129ff0a007c560d"
        "3510145bc5",
        # Type 17, from Redis 7.0.15.
        "11c3405740780f780000001000816202842d696e66059e200ee01200051f972d392e39e005001235652d3038"
        "1881610283312e35040a01030107200308816502f400f2052a01204d0e098164028531652b33300681630283"
        "20670104ff0a009e721ed38c87d147",
        # Type 18, from Redis 7.0.15.
        "1202020d0d0000000200816102dffb02ff01c3091e010000e011000100000a001c09499b02c06b54",
    )
]
STREAM_BY_REDIS = bytes.fromhex(
    "130110000000000000000100000000000000011d1d0000000a00010100010101816602000102010001000181"
    "76020401ff0101010101000001000a00ff55ab626ac035db"
)

BODIES = [
    b"\x03abc",  # 6 bits of length
    b"\x40\x03abc",  # 14
    b"\x80\x00\x00\x00\x03abc",  # 32
    b"\x81\x00\x00\x00\x00\x00\x00\x00\x03abc",  # 64
    b"\x03abcdef",  # more than it says
    b"\x03ab",  # less
    b"",
    b"\x80\xff\xff\xff\xff",
    b"\x81\xff\xff\xff\xff\xff\xff\xff\xff",
    b"\x82\x00",
    b"\xc0\xff",
    b"\xc0",
    b"\xc1\xff\xff",
    b"\xc2\x00\x00\x00\x80",
    b"\xc2\x00\x00",
    b"\xc4\x00",
    b"\xc3\x04\x03\x02abc",  # packed, but only literals
    b"\xc3\x04\x04\x02abc",  # says one byte more
    b"\xc3\x04\x02\x02abc",  # one byte less
    b"\xc3\x05\x0a\x00a\xe0\x00\x00",  # refers to itself
    b"\xc3\x03\x0a\xe0\x00\x10",  # refers to what is before the beginning
    b"\xc3\x00\x00",
    b"\xc3",
]


def crc64(data):
    crc = 0
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ POLYNOMIAL if crc & 1 else crc >> 1
    return crc


def payload(body, kind=TYPE_STRING, version=VERSION):
    data = bytes([kind]) + body + version.to_bytes(2, "little")
    return data + crc64(data).to_bytes(8, "little")


HAND_MADE = [payload(body) for body in BODIES] + [
    payload(b"\x03abc", version=version) for version in (1, 6, 9, 16, 65535)
]
UNKNOWN_TYPES = [payload(b"\x03abc", kind) for kind in (8, 22, 200, 255)]

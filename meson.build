project(
    'dougong',
    ['c', 'cpp'], # RocksDB encrypts only through its C++ interface.
    version: '0.4.0',
    license: 'Apache-2.0',
    meson_version: '>=1.0.1',
    default_options: [
        'c_std=c11',
        'cpp_std=c++17',
        'warning_level=3',
        'werror=true',
        'optimization=2',
        'debug=true',
        'b_staticpic=false',
        'b_pie=true',
    ],
)

cc = meson.get_compiler('c')
programs = get_option('programs')
languages = ['c', 'cpp']

add_project_arguments(
    '-D_GNU_SOURCE',
    '-fno-omit-frame-pointer',
    '-fno-common',
    '-ffp-contract=off', # A fused multiply and add rounds differently, and replicas must agree.
    '-fvisibility=hidden',
    language: languages,
)
if host_machine.cpu_family() != 'x86_64'
    # On arm64 a plain char has no sign, and bytes above 127 would compare differently.
    add_project_arguments('-fsigned-char', language: languages)
endif
# Every build is hardened like a Debian package, so that the tests run what users get.
add_project_arguments(
    '-fstack-protector-strong',
    cc.get_supported_arguments(
        '-fstack-clash-protection',
        '-fcf-protection=full', # x86
        '-mbranch-protection=standard', # arm64
    ),
    language: languages,
)
add_project_arguments('-D_GLIBCXX_ASSERTIONS', language: 'cpp')
add_project_link_arguments(
    cc.get_supported_link_arguments('-Wl,-z,relro', '-Wl,-z,now', '-Wl,-z,noexecstack'),
    language: languages,
)
add_project_arguments(
    cc.get_supported_arguments(
        '-Wshadow',
        '-Wconversion',
        '-Wsign-conversion',
        '-Wstrict-prototypes',
        '-Wmissing-prototypes',
        '-Wswitch-enum',
        '-Wvla',
        '-Wundef',
        '-Wformat=2',
        '-Wcast-align',
        '-Wnull-dereference',
        '-Wimplicit-fallthrough',
    ),
    language: 'c',
)
# Each compiler warns of other things. Only those of CI may stop a build with that.
if cc.get_id() + cc.version().split('.')[0] not in ['gcc12', 'clang14']
    add_project_arguments('-Wno-error', language: languages)
    add_project_link_arguments('-Wno-error', '-Wl,--no-fatal-warnings', language: languages)
endif
if get_option('b_sanitize') != 'none'
    # A found defect ends the program, so that no test can pass over it.
    add_project_arguments('-fno-sanitize-recover=all', language: languages)
elif get_option('optimization') not in ['0', 'plain', 'g']
    add_project_arguments('-U_FORTIFY_SOURCE', '-D_FORTIFY_SOURCE=2', language: languages)
endif
if get_option('b_sanitize') == 'thread'
    # The sanitizer misses the fortified longjmp of Lua's errors, and would overflow its stack.
    add_project_link_arguments('-Wl,--defsym=__longjmp_chk=longjmp', language: languages)
endif
if get_option('b_pgo') == 'use'
    # Code that tools/train does not reach would otherwise be optimized for size.
    add_project_arguments('-fprofile-partial-training', '-Wno-missing-profile', language: languages)
endif
if get_option('slow_checks')
    add_project_arguments('-DDOUGONG_SLOW_CHECKS', language: languages)
endif
if get_option('count_blocks')
    add_project_arguments('-fsanitize-coverage=trace-pc', language: 'c')
endif
if programs == ['fuzz']
    # Coverage marks in every room, without libFuzzer's main(). They would slow other programs.
    add_project_arguments('-fsanitize=fuzzer-no-link', language: 'c')
    # The measured depth varies with the stack's random address, so a seed would not replay a run.
    add_project_arguments('-fno-sanitize-coverage=stack-depth', language: 'c')
endif

# Libraries. Each is used by one room only (isa-l: base, libuv: adapters/uv, libraft: consensus,
# RocksDB: store, liblzf: command, Lua and libmd: sandbox). The ring library has libmd, too.
# libzstd belongs to backup. OpenSSL is used by three: tls, acl and backup.
# tools/check-system looks for the same, and names all that is missing at once.
isal_dep = dependency('libisal')
uv_dep = dependency('libuv', version: '>=1.44')
microhttpd_dep = dependency('libmicrohttpd', version: '>=0.9.75') # for adapters/mhd
xxhash_dep = dependency('libxxhash')
zstd_dep = dependency('libzstd', version: '>=1.4')
m_dep = cc.find_library('m')
md_dep = dependency('libmd')
libssl = dependency('libssl', version: '>=3.0')
libcrypto = dependency('libcrypto')
jemalloc_dep = dependency('jemalloc', version: '>=5.3') # for main
threads_dep = dependency('threads')
rocksdb_dep = dependency('rocksdb', version: '>=7.8')
stemmer_dep = cc.find_library('stemmer', has_headers: 'libstemmer.h') # for query, like the next
utf8proc_dep = dependency('libutf8proc')
cc.has_header('bsd/sys/tree.h', required: true)
lzf_dep = dependency('liblzf', version: '>=3.6', method: 'pkg-config', required: false)
if not lzf_dep.found() # Its own source has no module for pkg-config.
    lzf_dep = cc.find_library('lzf', has_headers: 'lzf.h')
endif

# These must be static, and `dependency` would take a shared library if it found no other.
static_deps = {}
foreach key, wanted : {
    # Other versions lose acknowledged writes or have another interface (src/replication/consensus/README.md).
    'raft': {'names': ['raft'], 'version': '==0.22.1'},
    # The sandbox knows the layout of this version's structures (src/command/sandbox/README.md).
    'lua': {'names': ['lua5.1', 'lua-5.1', 'lua51', 'lua'], 'version': '==5.1.5'},
    'bitop': {'names': ['lua5.1-bitop'], 'version': []},
}
    module = dependency(wanted['names'], version: wanted['version'], method: 'pkg-config')
    folder = module.get_variable('libdir', default_value: '/usr/lib')
    foreach name : wanted['names']
        is_last = name == wanted['names'][-1]
        archive = cc.find_library(name, static: true, dirs: folder, required: is_last)
        if archive.found()
            break
        endif
    endforeach
    module = key == 'raft' ? module : module.as_system() # Lua's macros cause warnings.
    static_deps += {key: [module.partial_dependency(compile_args: true), archive]}
endforeach
lua_dep = [static_deps['bitop'], static_deps['lua']]

subdir('lib')

# One static library per room, from the lowest floor up; a room links only what is below it.
root_inc = include_directories('.', 'src')
subdir('src/base')
subdir('src/base/env')
subdir('src/base/config')
subdir('src/base/protocol')
subdir('src/base/metrics')

subdir('src/security/audit')
subdir('src/security/cipher')
subdir('src/security/acl')
subdir('src/security/tls')

subdir('src/storage/store')
subdir('src/storage/log')

subdir('src/replication/peer')
subdir('src/replication/clock')
subdir('src/replication/consensus')

subdir('src/model/data')
subdir('src/model/evict')
subdir('src/model/json')
subdir('src/model/keyspace')
subdir('src/model/lock')
subdir('src/model/format')
subdir('src/model/znode')
subdir('src/model/query')
subdir('src/model/index')

subdir('src/planning/placement')
subdir('src/planning/doctor')
subdir('src/planning/recovery')

subdir('src/messaging/pubsub')
subdir('src/messaging/wait')
subdir('src/messaging/notify')

subdir('src/command/sandbox')
subdir('src/command')

subdir('src/shard/snapshot')
subdir('src/shard')

subdir('src/gateway/router')
subdir('src/gateway/call')
subdir('src/gateway/routine')
subdir('src/gateway/txn')
subdir('src/gateway/scripts')
subdir('src/gateway/users')
subdir('src/gateway/settings')
subdir('src/gateway/search')
subdir('src/gateway/timeseries')
subdir('src/gateway/backups')
subdir('src/gateway/members')
subdir('src/gateway/scrub')
subdir('src/gateway/locker')
subdir('src/gateway/changes')
subdir('src/gateway/session')

subdir('src/cluster/disk')
subdir('src/cluster')

subdir('src/ports/watches')
subdir('src/ports/front')
subdir('src/ports/sentinel')

subdir('src/node')
subdir('src/node/console')
subdir('src/node/http')

subdir('src/program/client')
subdir('src/program/backup')
subdir('src/program/migrate')
subdir('src/program/rescue')

# Programs stand here, so that they land at the top of the build directory.
if 'node' in programs or 'unit' in programs
    subdir('adapters/uv')
    subdir('adapters/mhd')
    subdir('src/program/verbs')
    subdir('src/program/main')
endif
if 'node' in programs
    executable('dougong', main_sources, dependencies: main_dep, install: true)
    subdir('install')
endif
if 'sim' in programs or 'unit' in programs
    subdir('sim')
    if sim_main_sources.length() > 0
        # Unlike GNU ld, lld also redirects calls within one object of Lua. Scripts would then pause
        # at other points than in the release, and a seed would give another trace.
        executable(
            'dougong-sim',
            sim_main_sources,
            dependencies: sim_dep,
            link_args: '-fuse-ld=bfd',
        )
    endif
    executable(
        'dougong-scale',
        ['sim/measure/scale.c', sim_machine_sources, sim_measure_sources],
        c_args: ['-DSIM_NODES_MAX=256u', '-DSIM_GROUPS_MAX=1025u'],
        include_directories: root_inc,
        dependencies: node_dep,
        build_by_default: false,
    )
    # The simulator's own basic blocks are not counted.
    uncounted = get_option('count_blocks') ? ['-fno-sanitize-coverage=trace-pc'] : []
    executable(
        'dougong-rates',
        ['sim/measure/rates.c', sim_machine_sources, sim_measure_sources],
        c_args: ['-DSIM_NODES_MAX=64u', '-DSIM_GROUPS_MAX=257u', uncounted],
        include_directories: root_inc,
        dependencies: node_dep,
        build_by_default: false,
    )
endif
if 'unit' in programs
    subdir('tests/commands')
    subdir('tests/unit')
endif
if 'fuzz' in programs
    subdir('fuzz')
endif

# The ring library. It knows nothing of src, and is installed for other programs too.
ring_inc = include_directories('.')
# The x87 unit keeps extra bits, with which results would differ from those of other platforms.
ring_args = host_machine.cpu_family() == 'x86' ? ['-msse2', '-mfpmath=sse'] : []
# Meson would list pkg-config dependencies in ours, and all users would need their -dev packages.
ring_args += '-I' + xxhash_dep.get_variable('includedir')
# The installed archive must link with any compiler.
ring_args += '-fno-lto'
ring_md_dep = cc.find_library('md')
ring_libs = both_libraries(
    'dougong-ring',
    files('circle.c', 'jump.c', 'ketama.c', 'rendezvous.c', 'ring.c', 'score.c'),
    c_args: [ring_args, '-fno-semantic-interposition'],
    link_args: '-Wl,-Bsymbolic-functions',
    dependencies: ring_md_dep,
    pic: true,
    version: '0.1.0', # The first number is the soname's: raise it when old programs would break.
    install: true,
)
ring_dep = declare_dependency(link_with: ring_libs.get_static_lib(), include_directories: ring_inc)

install_headers('dougong/ring.h', subdir: 'dougong')
install_man('dougong-ring.3')
install_data('example.c', install_dir: get_option('datadir') / 'doc/dougong/examples')
import('pkgconfig').generate(ring_libs, description: 'Consistent hashing: which node holds a key')

if 'unit' in programs
    # These are built so that the compiler's warnings and clang-tidy see them.
    executable('ring-example', 'example.c', dependencies: ring_dep)
    executable('ring-bench', '../bench/ring.c', dependencies: ring_dep, link_args: '-lmemcached')
endif

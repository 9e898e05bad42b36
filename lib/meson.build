# The ring library. It knows nothing of src, and is installed for other programs too.
ring_inc = include_directories('.')
# The x87 unit keeps extra bits, with which scores would differ from those of other platforms.
ring_args = host_machine.cpu_family() == 'x86' ? ['-msse2', '-mfpmath=sse'] : []
ring_lib = static_library(
    'dougong-ring',
    files('score.c'),
    c_args: ring_args,
    dependencies: xxhash_dep.partial_dependency(compile_args: true),
)
ring_dep = declare_dependency(link_with: ring_lib, include_directories: ring_inc, dependencies: m_dep)

console_page = custom_target(
    'console_page',
    input: files(
        'page/console.css',
        'page/console.js',
        'page/dom.js',
        'page/errors.js',
        'page/format.js',
        'page/history.js',
        'page/holds.js',
        'page/icon.svg',
        'page/index.html',
        'page/nodes.js',
        'page/plots.js',
        'page/ring.js',
        'page/source.js',
        'page/state.js',
        'page/tables.js',
        'page/verdict.js',
        'page/zookeeper.js',
    ),
    output: 'page.c',
    command: [find_program('../../../tools/embed-console'), '@INPUT@'],
    capture: true,
)
console_lib = static_library(
    'room_console',
    [files('assets.c'), console_page],
    include_directories: root_inc,
    dependencies: [base_dep],
)
console_dep = declare_dependency(
    link_with: console_lib,
    include_directories: root_inc,
    dependencies: [base_dep],
)

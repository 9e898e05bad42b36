# fuzz/fuzz_<name>.c is one libFuzzer target over a room; its first inputs are in fuzz/corpus/<name>.
fuzz_targets = {
    'dump': 'command',
    'entry': 'shard',
    'forward': 'router',
    'log': 'log',
    'message': 'consensus',
    'peer': 'peer',
    'resp': 'protocol',
    'snapshot': 'shard',
    'tree': 'keyspace',
}

foreach name, room : fuzz_targets
    executable(
        'fuzz_' + name,
        'fuzz_' + name + '.c',
        include_directories: root_inc,
        dependencies: get_variable(room + '_dep'),
        c_args: ['-Wno-missing-prototypes'],
        link_args: ['-fsanitize=fuzzer'],
    )
endforeach

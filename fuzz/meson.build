# fuzz/fuzz_<name>.c is one libFuzzer target over a room; its first inputs are in fuzz/corpus/<name>.
fuzz_targets = {
    'acl': 'command',
    'backup': 'migrate',
    'census': 'evict',
    'clients': 'node',
    'config': 'command',
    'deltas': 'backup',
    'doctor': 'doctor',
    'dump': 'command',
    'entry': 'format',
    'forward': 'router',
    'history': 'format',
    'json': 'json',
    'libraries': 'sandbox',
    'lineage': 'cluster',
    'load': 'cluster',
    'locks': 'lock',
    'log': 'log',
    'map': 'placement',
    'message': 'consensus',
    'notify': 'notify',
    'peer': 'peer',
    'pubsub': 'pubsub',
    'query': 'query',
    'rdb': 'migrate',
    'recovery': 'recovery',
    'resp': 'protocol',
    'sasl': 'node',
    'script': 'sandbox',
    'snapshot': 'snapshot',
    'tls': 'tls',
    'tree': 'keyspace',
    'uses': 'evict',
    'waits': 'wait',
    'zookeeper': 'node',
}
fake_world = files('../tests/unit/fake_env.c', '../tests/unit/fake_net.c')
fuzz_helpers = {
    'clients': fake_world,
    'deltas': files('../sim/machine/backup_directory.c'),
    'zookeeper': fake_world,
}

# Only a build of nothing else has coverage marks. Other builds only replay the corpora.
fuzzers = []
foreach name, room : fuzz_targets
    fuzzers += executable(
        'fuzz_' + name,
        'fuzz_' + name + '.c',
        fuzz_helpers.get(name, []),
        include_directories: [root_inc, include_directories('../tests/unit')],
        dependencies: get_variable(room + '_dep'),
        c_args: ['-Wno-missing-prototypes'],
        link_args: ['-fsanitize=fuzzer'],
    )
endforeach
alias_target('fuzzers', fuzzers)

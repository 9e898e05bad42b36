# What `make install` puts beside the program.
manual = executable('dougong-manual', manual_sources, dependencies: config_dep)
custom_target(
    'dougong.1',
    output: 'dougong.1',
    command: [manual, 'man'],
    capture: true,
    install: true,
    install_dir: get_option('mandir') / 'man1',
)
custom_target(
    'completion',
    output: 'dougong',
    command: [manual, 'bash'],
    capture: true,
    install: true,
    install_dir: get_option('datadir') / 'bash-completion/completions',
)
foreach unit : ['dougong', 'dougong-backup-follow', 'dougong-offsite', 'dougong-standby']
    configure_file(
        input: unit + '.service.in',
        output: unit + '.service',
        configuration: {'bindir': get_option('prefix') / get_option('bindir')},
        install_dir: get_option('prefix') / 'lib/systemd/system',
    )
endforeach
install_data('dougong-offsite', install_dir: get_option('bindir'), install_mode: 'rwxr-xr-x')
install_data(
    'dougong.sysusers',
    rename: 'dougong.conf',
    install_dir: get_option('prefix') / 'lib/sysusers.d',
)
install_data(
    'monitoring/alerts.yml',
    'monitoring/dashboard.json',
    install_dir: get_option('datadir') / 'dougong',
)
install_data('dougong.conf', 'dougong.default', install_dir: get_option('datadir') / 'doc/dougong')

scrub_lib = static_library(
    'room_scrub',
    files('schedule.c', 'step.c', 'turn.c', 'verdict.c', 'verify.c'),
    include_directories: root_inc,
    dependencies: [routine_dep],
)
scrub_dep = declare_dependency(
    link_with: scrub_lib,
    include_directories: root_inc,
    dependencies: [routine_dep],
)

routine_lib = static_library(
    'room_routine',
    files('each_group.c', 'questions.c', 'routine.c', 'series.c'),
    include_directories: root_inc,
    dependencies: [call_dep],
)
routine_dep = declare_dependency(
    link_with: routine_lib,
    include_directories: root_inc,
    dependencies: [call_dep],
)

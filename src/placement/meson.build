placement_lib = static_library(
    'room_placement',
    files('map.c', 'map_edit.c', 'map_text.c', 'moves.c', 'planner.c'),
    include_directories: root_inc,
    dependencies: [base_dep],
)
placement_dep = declare_dependency(
    link_with: placement_lib,
    include_directories: root_inc,
    dependencies: [base_dep],
)

json_lib = static_library(
    'room_json',
    files(
        'compare.c',
        'edit.c',
        'job.c',
        'layout.c',
        'members.c',
        'number.c',
        'parse.c',
        'path_parse.c',
        'path_select.c',
        'text.c',
    ),
    include_directories: root_inc,
    dependencies: base_dep,
)
json_dep = declare_dependency(link_with: json_lib, include_directories: root_inc, dependencies: base_dep)

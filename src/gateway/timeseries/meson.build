timeseries_lib = static_library(
    'room_timeseries',
    files('courier.c', 'query.c', 'scatter.c'),
    include_directories: root_inc,
    dependencies: search_dep,
)
timeseries_dep = declare_dependency(
    link_with: timeseries_lib,
    include_directories: root_inc,
    dependencies: search_dep,
)

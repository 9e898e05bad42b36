metrics_lib = static_library(
    'room_metrics',
    files('error_counts.c', 'exposition.c', 'latency.c', 'merge.c', 'percentiles.c', 'rates.c', 'recent_events.c'),
    include_directories: root_inc,
    dependencies: [protocol_dep],
)
metrics_dep = declare_dependency(
    link_with: metrics_lib,
    include_directories: root_inc,
    dependencies: [protocol_dep],
)

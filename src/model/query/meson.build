query_deps = [keyspace_dep, json_dep, protocol_dep, m_dep]
query_lib = static_library(
    'room_query',
    files(
        'arguments.c',
        'content.c',
        'document.c',
        'extract.c',
        'extractor.c',
        'labels.c',
        'query_leaves.c',
        'query_match.c',
        'query_parse.c',
        'request.c',
        'schema.c',
        'text.c',
        'vector.c',
    ),
    include_directories: root_inc,
    dependencies: [query_deps, stemmer_dep, utf8proc_dep],
)
query_dep = declare_dependency(link_with: query_lib, include_directories: root_inc, dependencies: query_deps)

// The replies below /api, as far as the page reads them.

interface Replies {
  doctor: Diagnosis;
  status: Status;
  nodes: Member[];
  groups: Group[];
  moves: Move[];
  locks: LockSummary[];
  lock: LockQueue | null;
  hotkeys: HotKey[];
  slowlog: SlowCommand[];
  transactions: Transaction[];
  events: ClusterEvent[];
  holds: Hold[];
}

interface Hold {
  node: number;
  cause: string;
  count: number;
  until: string;
}

interface Diagnosis {
  verdict: "healthy" | "warning" | "broken";
  summary: string;
  findings: Finding[];
  nodes: (Vitals | { node: number; answered: false })[];
}

interface Finding {
  severity: "note" | "warning" | "broken";
  what: string;
  why: string;
  mend: string;
}

interface Vitals {
  node: number;
  answered: true;
  version: string;
  uptime_ms: number;
  commands: number;
  reads: number;
  writes: number;
  errors: number;
  cpu_us: number;
  clients: number;
  memory_bytes: number;
  zookeeper_connections: number;
  zookeeper_watches: number;
  zookeeper_reads: number;
  zookeeper_writes: number;
  zookeeper_sessions: number;
  zookeeper_znodes: number;
  zookeeper_ephemerals: number;
  zookeeper_data_bytes: number;
  read_latency: number[];
  write_latency: number[];
}

interface Status {
  cluster_id: string;
  node: number;
  groups: number;
  version: string;
  splits: string;
}

interface Member {
  node: number;
  peer: string;
  client: string;
  connected: boolean;
  leads: number;
  replicas: number;
  disk_full: boolean;
  state: string;
  zone: string;
  host: string;
  disk_free_bytes: number | null;
  disk_total_bytes: number | null;
  round_trip_ms: number | null;
  lag_seconds: number | null;
}

interface Group {
  group: number;
  slots: string;
  leader: number | null;
  replicas: number[];
  voting: number[];
  reads_per_second: number;
  writes_per_second: number;
  bytes: number | null;
}

interface Move {
  group: number;
  node: number;
  action: string;
  percent: number | null;
  bytes_per_second: number | null;
  seconds_left: number | null;
  reason: string;
}

interface LockSummary {
  name: string;
  mode: string;
  owner: string;
  held_ms: number;
  holders: number;
  waiters: number;
}

interface LockQueue {
  name: string;
  holders: { owner: string; lease_ms: number; held_ms: number }[];
  waiters: { owner: string; mode: string; waited_ms: number }[];
}

interface HotKey {
  key: string;
  database: number;
  group: number;
  reads_per_second: number;
  writes_per_second: number;
  truncated: boolean;
}

interface SlowCommand {
  time_ms: number;
  node: number;
  duration_us: number;
  command: string;
  client: string;
}

interface Transaction {
  id: string;
  role: string;
  state: string;
  age_ms: number;
  participants: number[];
}

interface ClusterEvent {
  time_ms: number;
  level: "info" | "warning";
  event: string;
  details: string;
  count: number;
}

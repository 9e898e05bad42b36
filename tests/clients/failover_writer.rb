# Sidekiq for failover.py, set up as docs/build/connecting.md says.
require "json"
require "sidekiq"

PAUSE_SECONDS = 0.03
host, ports, password, sets = JSON.parse(ENV["FAILOVER"]).values_at("host", "ports", "password", "sets")
nodes = ports.map { |port| { host: host, port: port, password: password } }
Sidekiq.configure_client do |config|
  config.logger = Logger.new($stderr)
  config.redis = { url: "redis://jobs", sentinels: nodes, password: password, sentinel_password: password,
                   network_timeout: 1.5 }
end

$stdout.sync = true
0.step do |number|
  sleep PAUSE_SECONDS
  member = "#{ARGV[0]} #{number}"
  Sidekiq::Client.push("class" => "Note", "args" => [number])
  Sidekiq.redis { |redis| redis.sadd(sets[number % sets.size], [member]) }
  puts member
rescue StandardError => e
  warn e.inspect
  retry
end

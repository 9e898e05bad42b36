# The job and the producer of Sidekiq for test_queues.py: queue_sidekiq.rb FIRST END.
# REDIS_URL names the node.
require "sidekiq"

# After a timeout the client would repeat a command that may have run.
REDIS = { network_timeout: 60, pool_timeout: 60 }.freeze
Sidekiq.configure_server { |config| config.redis = REDIS.dup }
Sidekiq.configure_client { |config| config.redis = REDIS.dup }

class Note
  include Sidekiq::Worker

  def perform(number)
    Sidekiq.redis { |redis| redis.rpush("done", number) }
  end
end

if $PROGRAM_NAME == __FILE__
  first, last = ARGV.map(&:to_i)
  (first...last).each { |number| Note.set(queue: number.even? ? "high" : "low").perform_async(number) }
end

# Uses Sidekiq as a program does, and raises if a job is lost. The arguments are the redis:// URLs
# of two servers of one cluster. Each gets a worker, which loads this file.
require "digest"
require "sidekiq"
require "sidekiq/api"

Sidekiq.options[:poll_interval_average] = 0.2

# Each job fails once.
class Flaky
  include Sidekiq::Worker
  sidekiq_retry_in { 3600 }

  def perform(text)
    raise "not yet" if Sidekiq.redis { |r| r.hincrby("sidekiq-runs", jid, 1) } == 1

    Sidekiq.redis { |r| r.rpush("sidekiq-done", Digest::MD5.hexdigest(text)) }
  end
end

Sidekiq.redis = { url: Sidekiq.server? ? ENV.fetch("REDIS_URL") : ARGV[0], network_timeout: 60 }
Sidekiq.error_handlers.clear # they would log each job
return if Sidekiq.server?

workers = ARGV.map { |url| spawn({ "REDIS_URL" => url }, "sidekiq", "-c", "2", "-r", File.expand_path(__FILE__)) }
begin
  texts = [100, 5000, 1_000_000].product([*0..3]).map { |size, n| n.to_s.rjust(size, "x") }
  texts.each_with_index { |text, n| n.odd? ? Flaky.perform_in(1, text) : Flaky.perform_async(text) }
  sleep 0.1 until Sidekiq::RetrySet.new.size == texts.size
  Sidekiq::RetrySet.new.retry_all
  sleep 0.1 until Sidekiq.redis { |r| r.llen("sidekiq-done") } >= texts.size
  done, runs = Sidekiq.redis { |r| [r.lrange("sidekiq-done", 0, -1), r.hvals("sidekiq-runs")] }
  raise "other jobs are done" unless done.sort == texts.map { |text| Digest::MD5.hexdigest(text) }.sort
  raise "the runs are #{runs}" unless runs == ["2"] * texts.size
  raise "jobs are left" unless [Sidekiq::Queue, Sidekiq::RetrySet, Sidekiq::ScheduledSet, Sidekiq::DeadSet].all? { |s| s.new.size.zero? }
ensure
  Process.kill("KILL", *workers)
  Process.waitall
end

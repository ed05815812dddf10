# Runs Sidekiq's bulk operations on a backlog while workers are running. The argument is the number
# of jobs.
require_relative 'check'
require 'sidekiq'
require 'sidekiq/api'

class Mail
  include Sidekiq::Job

  def perform(text)
    text == 'last' ? File.write('done', '') : sleep(0.1)
  end
end

if Sidekiq.server?
  Sidekiq.configure_server { |config| config[:poll_interval_average] = 1 }
else
  jobs = Integer(ARGV[0])
  few = jobs / 200 # Sidekiq promotes and retries jobs one at a time, so create only a few in these states
  args = ['x' * 1500]
  queue, scheduled, retries = Sidekiq::Queue.new, Sidekiq::ScheduledSet.new, Sidekiq::RetrySet.new
  Mail.perform_bulk([args] * (jobs / 2))
  Sidekiq::Client.push_bulk('class' => Mail, 'args' => [args] * (jobs / 2), 'at' => Time.now.to_f + 3600)
  Sidekiq::Client.push_bulk('class' => Mail, 'args' => [args] * few, 'at' => Time.now.to_f)
  few.times { |i| retries.schedule(Time.now + 3600, { class: 'Mail', args:, jid: i.to_s, retry_count: 1 }) }

  gem = Gem::Specification.find_by_name('sidekiq')
  spawn('ruby', "#{gem.full_gem_path}/bin/sidekiq", '-r', __FILE__, '-c', '2', out: File::NULL)
  sleep 0.05 while scheduled.size > jobs / 2
  equal 'promote', scheduled.size, jobs / 2
  retries.retry_all
  equal 'retry all', retries.size, 0
  scheduled.clear
  queue.clear
  Mail.perform_async('last')
  sleep 0.05 until File.exist?('done')
  equal 'clear', [scheduled.size, queue.size, retries.size], [0, 0, 0]
  puts 'PASS'
end

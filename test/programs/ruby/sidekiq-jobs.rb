# ruby-sidekiq: immediate, delayed, bulk and retried jobs; statistics
require_relative 'check'
require 'sidekiq'
require 'sidekiq/api'

class Note
  include Sidekiq::Job

  def perform(text)
    raise 'first try' if text == 'repeated' && !File.exist?('tried') && File.write('tried', '')
    File.write("done-#{text}", text)
  end
end

if Sidekiq.server?
  Sidekiq.configure_server { |config| config[:poll_interval_average] = 1 }
else
  Note.perform_async('now')
  Note.perform_in(1, 'later')
  Note.perform_bulk([['one'], ['two']])
  Note.perform_async('repeated')
  gem = Gem::Specification.find_by_name('sidekiq')
  worker = spawn('ruby', "#{gem.full_gem_path}/bin/sidekiq", '-r', __FILE__, '-c', '2')
  retries = Sidekiq::RetrySet.new
  sleep 0.05 until retries.size == 1
  retries.retry_all
  names = %w[later now one repeated two]
  sleep 0.05 until Dir['done-*'].size == names.size
  equal 'jobs', Dir['done-*'].sort.map { |file| file.delete_prefix('done-') }, names
  Process.kill('TERM', worker)
  Process.wait(worker)
  stats = Sidekiq::Stats.new
  equal 'statistics', [stats.processed, stats.failed, stats.enqueued, stats.retry_size], [6, 1, 0, 0]
  puts 'PASS'
end

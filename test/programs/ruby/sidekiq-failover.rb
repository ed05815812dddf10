# Enqueues Sidekiq jobs until a file named stop exists, and records each accepted job in the file
# named accepted. In the "work" role, it runs jobs instead and records them in the file named ran.
require 'sidekiq'

def append(file, line) = File.write(file, "#{line}\n", mode: 'a')

class Job
  include Sidekiq::Job

  def perform(id) = append('ran', id)
end

if Sidekiq.server?
  # bin/sidekiq has loaded this file
elsif ARGV[0] == 'work'
  gem = Gem::Specification.find_by_name('sidekiq')
  exec('ruby', "#{gem.full_gem_path}/bin/sidekiq", '-r', __FILE__, '-c', '16')
else
  4.times.map do |producer|
    Thread.new do
      (0..).each do |i|
        break if File.exist?('stop')
        id = "#{producer}-#{i}"
        begin
          Job.perform_async(id)
        rescue StandardError
          sleep 0.05
          retry
        end
        append('accepted', id)
      end
    end
  end.each(&:join)
end

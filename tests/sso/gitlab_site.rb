# Web application with the login of GitLab: the library gitlab-omniauth-openid-connect, and settings as in gitlab.rb.
#
# Usage: gitlab_site.rb PORT GITLAB.RB AUTHORITY
#
# GitLab itself is too large for a test.

require "json"
require "omniauth"
require "omniauth_openid_connect"
require "rack"
require "rack/handler/webrick"

port, settings, authority = ARGV

# As GitLab's config/initializers do.
gitlab_rails = {}
eval(File.read(settings))
OmniAuth.config.path_prefix = "/users/auth"
# Rails checks that its own page sent the form.
OmniAuth.config.request_validation_phase = nil
OpenIDConnect.http_config { |config| config.ssl_config.set_trust_ca(authority) }

site = lambda do |env|
  request = Rack::Request.new(env)
  case request.path
  when "/users/sign_in"
    [200, { "Content-Type" => "text/html" }, [<<~HTML]]
      <form method="post" action="/users/auth/openid_connect"><button name="login">Quorid</button></form>
    HTML
  when "/users/auth/openid_connect/callback"
    user = env["omniauth.auth"]
    [200, { "Content-Type" => "application/json" }, [{ uid: user.uid, info: user.info }.to_json]]
  when "/users/auth/failure"
    [401, { "Content-Type" => "text/plain" }, [request.params["message"]]]
  else
    [404, {}, []]
  end
end

app = Rack::Builder.new do
  use Rack::Session::Cookie, secret: SecureRandom.hex(32)
  use OmniAuth::Builder do
    gitlab_rails["omniauth_providers"].each { |it| provider it[:name], it[:args] }
  end
  run site
end
Rack::Handler::WEBrick.run(app.to_app, Host: "127.0.0.1", Port: port.to_i)

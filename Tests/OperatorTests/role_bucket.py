"""A mock of STS and of an empty bucket, on port 9000 of a sandbox. It prints the access key and the path of each upload."""

import http.server
import re
import socket
import sys
import urllib.parse

ROLE, TOKEN = sys.argv[1:]
KEYS = "<AccessKeyId>ROLE</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>"


class Handler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *arguments):
        pass

    def body(self):
        return self.rfile.read(int(self.headers.get("Content-Length", 0)))

    def reply(self, status, text=""):
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    def do_POST(self):
        form = dict(urllib.parse.parse_qsl(self.body().decode()))
        credentials = f"<Credentials>{KEYS}<Expiration>2100-01-01T00:00:00Z</Expiration></Credentials>"
        result = f"<Response><AssumeRoleWithWebIdentityResult>{credentials}</AssumeRoleWithWebIdentityResult></Response>"
        self.reply(*((200, result) if (form["RoleArn"], form["WebIdentityToken"]) == (ROLE, TOKEN) else (403, "")))

    def do_GET(self):
        self.reply(200, "<ListBucketResult></ListBucketResult>")

    def do_PUT(self):
        self.body()
        print(re.search(r"Credential=(\w+)/", self.headers["Authorization"])[1], self.path, flush=True)
        self.reply(200)


class Server(http.server.ThreadingHTTPServer):
    address_family = socket.AF_INET6


Server(("::", 9000), Handler).serve_forever()

package guides

import (
	"bytes"
	"compress/gzip"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// TestProxies runs the proxies with the configurations in docs/guides/proxies.md, over HTTP and HTTPS. Signed requests with
// unusual keys, and bodies in chunks, have to pass unchanged.
func TestProxies(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	store := ozonetest.Start(t, ozonetest.Secure(), ozonetest.Set("mini.s3g.proxies.trusted", "127.0.0.1"))
	secret := store.Secret(t, "alice")
	gateway := strings.TrimPrefix(store.Endpoint(), "http://")
	for _, proxy := range []struct {
		name, language string
		args           func(config, dir string) []string
		wrap           string // around the configuration of the page
	}{
		{"nginx", "nginx", func(config, dir string) []string { return []string{"-p", dir, "-e", "stderr", "-c", config} },
			"daemon off; pid nginx.pid; events {} http { access_log off; client_body_temp_path b; proxy_temp_path p; fastcgi_temp_path f; uwsgi_temp_path u; scgi_temp_path s;\n%s\n}"},
		{"caddy", "caddyfile", func(config, _ string) []string { return []string{"run", "--config", config, "--adapter", "caddyfile"} }, "{\n\tadmin off\n\tauto_https disable_redirects\n}\n%s"},
		{"haproxy", "haproxy", func(config, _ string) []string { return []string{"-db", "-f", config} }, "%s"},
	} {
		t.Run(proxy.name, func(t *testing.T) {
			testenv.Need(t, proxy.name, "openssl")
			dir := selfSigned(t)
			ports := harness.Ports(t, 2)
			address := fmt.Sprint("127.0.0.1:", ports[0])
			tlsAddress := fmt.Sprint("localhost:", ports[1])
			text := strings.NewReplacer(
				"127.0.0.1:9878", gateway, "/etc/ssl/ozone", dir, "s3.example.com", tlsAddress,
				"listen 80", "listen "+address, "listen 443", fmt.Sprint("listen 127.0.0.1:", ports[1]),
				"bind :80", "bind "+address, "bind :443", fmt.Sprint("bind 127.0.0.1:", ports[1]),
				"http://:80", fmt.Sprint("http://:", ports[0]),
			).Replace(codeBlocks(t, "../../docs/guides/proxies.md", proxy.language))
			config := filepath.Join(dir, "config")
			if err := os.WriteFile(config, fmt.Appendf(nil, proxy.wrap, text), 0o600); err != nil {
				t.Fatal(err)
			}
			p := harness.ProcessFor(t, proxy.name, proxy.args(config, dir)...)
			p.Home = dir
			p.MustStart(t)
			defer func() { _ = p.Stop() }() // the workers of nginx would survive a kill
			testenv.Eventually(t, "an answer of "+proxy.name, func() bool {
				return s3raw.StatusOf("http://"+address+"/minio/health/live") == http.StatusOK
			})
			trusted, err := authorities.Load(filepath.Join(dir, "CAs"))
			check(t, err)
			transport := &http.Transport{DisableCompression: true, TLSClientConfig: &tls.Config{RootCAs: trusted}}
			defer transport.CloseIdleConnections()
			for scheme, host := range map[string]string{"http": address, "https": tlsAddress} {
				c, err := minio.New(host, &minio.Options{Creds: credentials.NewStaticV4("alice", secret, ""),
					Secure: scheme == "https", Transport: transport, MaxRetries: 1, Region: "us-east-1"})
				check(t, err)
				bucket := proxy.name + "-" + scheme
				useThrough(t, c, bucket)
				checkEncodedObject(t, c, bucket)
				checkSecureTransport(t, c, transport, bucket)
			}
		})
	}
}

// selfSigned returns a folder with a certificate for localhost, in the forms that the guides use.
func selfSigned(t *testing.T) string {
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", `
		openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost \
			-keyout private.key -out public.crt
		cat public.crt private.key > both.pem
		mkdir CAs
		cp public.crt CAs`)
	cmd.Dir = t.TempDir()
	check(t, cmd.Run())
	return cmd.Dir
}

// codeBlocks joins the code blocks in that language on a page.
func codeBlocks(t *testing.T, page, language string) string {
	t.Helper()
	text, err := os.ReadFile(page)
	check(t, err)
	return codeBlocksIn(t, page, string(text), language)
}

// codeBlocksIn is like codeBlocks for a text that is a part of the page.
func codeBlocksIn(t *testing.T, page, text, language string) string {
	t.Helper()
	var code strings.Builder
	for _, rest := range strings.Split(text, "\n```"+language+"\n")[1:] {
		block, _, _ := strings.Cut(rest, "```")
		code.WriteString(block)
	}
	if code.Len() == 0 {
		t.Fatalf("%s has no example in %s", page, language)
	}
	return code.String()
}

// checkEncodedObject downloads a compressed object without the header Accept-Encoding.
func checkEncodedObject(t *testing.T, c *minio.Client, bucket string) {
	var stored bytes.Buffer
	check(t, gzip.NewWriter(&stored).Close())
	_, err := c.PutObject(t.Context(), bucket, "app.js", bytes.NewReader(stored.Bytes()), int64(stored.Len()),
		minio.PutObjectOptions{ContentEncoding: "gzip"})
	check(t, err)
	o, err := c.GetObject(t.Context(), bucket, "app.js", minio.GetObjectOptions{})
	check(t, err)
	if got, err := io.ReadAll(o); err != nil {
		t.Errorf("%v: the download: got error %v, want none", bucket, err)
	} else if !bytes.Equal(got, stored.Bytes()) {
		t.Errorf("%v: the download: got %q, want %q", bucket, got, &stored)
	}
	check(t, o.Close())
}

// checkSecureTransport checks that policies see the client's real protocol, although it claims HTTPS.
func checkSecureTransport(t *testing.T, c *minio.Client, transport http.RoundTripper, bucket string) {
	check(t, c.SetBucketPolicy(t.Context(), bucket, `{"Version": "2012-10-17", "Statement": [{"Effect": "Deny",
		"Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::`+bucket+`/*",
		"Condition": {"Bool": {"aws:SecureTransport": "false"}}}]}`))
	link, err := c.PresignedPutObject(t.Context(), bucket, "key", time.Hour)
	check(t, err)
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPut, link.String(), strings.NewReader("body"))
	check(t, err)
	request.Header.Set("X-Forwarded-Proto", "https")
	response, err := transport.RoundTrip(request)
	check(t, err)
	check(t, response.Body.Close())
	want := map[string]int{"http": http.StatusForbidden, "https": http.StatusOK}[link.Scheme]
	if response.StatusCode != want {
		t.Errorf("%s: with a policy that demands HTTPS, an upload gets %s", bucket, response.Status)
	}
}

// useThrough creates a bucket, and sends signed requests to it.
func useThrough(t *testing.T, c *minio.Client, bucket string) {
	t.Helper()
	if err := c.MakeBucket(t.Context(), bucket, minio.MakeBucketOptions{}); err != nil {
		t.Fatal(err)
	}
	large := strings.Repeat("0123456789abcdef", 1<<17)
	for key, body := range map[string]string{
		"plain": "body", "a b+c%d&e=f?g#h": "body", "ünï/cödé": "body", "a//b/./c": "body", "large": large, "empty": "",
	} {
		if _, err := c.PutObject(t.Context(), bucket, key, strings.NewReader(body), int64(len(body)), minio.PutObjectOptions{}); err != nil {
			t.Errorf("PUT %q: %v", key, err)
			continue
		}
		o, err := c.GetObject(t.Context(), bucket, key, minio.GetObjectOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(o); err != nil {
			t.Errorf("GET %q: got error %v, want none", key, err)
		} else if string(got) != body {
			t.Errorf("GET %q: got %v bytes that differ from the %v wanted", key, len(got), len(body))
		}
		_ = o.Close()
	}
}

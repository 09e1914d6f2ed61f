package guides

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/integration/s3raw"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// TestProxies runs the proxies with the configurations in docs/guides/proxies.md. Signed requests with
// unusual keys, and bodies in chunks, have to pass unchanged.
func TestProxies(t *testing.T) {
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
		{"caddy", "caddyfile", func(config, _ string) []string { return []string{"run", "--config", config, "--adapter", "caddyfile"} }, "{\n\tadmin off\n}\n%s"},
		{"haproxy", "haproxy", func(config, _ string) []string { return []string{"-db", "-f", config} }, "%s"},
	} {
		t.Run(proxy.name, func(t *testing.T) {
			testenv.Need(t, proxy.name)
			address, dir := fmt.Sprint("127.0.0.1:", harness.Ports(t, 1)[0]), t.TempDir()
			_, port, _ := net.SplitHostPort(address)
			text := strings.NewReplacer(
				"127.0.0.1:9878", gateway, "127.0.0.1:9879", gateway,
				"listen 80;", "listen "+address+";", "http://:80", "http://:"+port, "bind :80", "bind "+address,
			).Replace(codeBlock(t, "../../docs/guides/proxies.md", proxy.language))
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
			useThrough(t, address, secret)
		})
	}
}

// codeBlock returns the first code block in that language on a page.
func codeBlock(t *testing.T, page, language string) string {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	_, rest, ok := strings.Cut(string(text), "```"+language+"\n")
	block, _, closed := strings.Cut(rest, "```")
	if !ok || !closed {
		t.Fatalf("%s has no example in %s", page, language)
	}
	return block
}

// useThrough sends signed requests to an address.
func useThrough(t *testing.T, address, secret string) {
	t.Helper()
	c, err := minio.New(address, &minio.Options{Creds: credentials.NewStaticV4("alice", secret, ""), MaxRetries: 1, Region: "us-east-1"})
	if err != nil {
		t.Fatal(err)
	}
	bucket := "through-" + strings.ReplaceAll(strings.ToLower(strings.ReplaceAll(t.Name(), "/", "-")), "testproxies-", "")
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
		if got, err := io.ReadAll(o); err != nil || string(got) != body {
			t.Errorf("GET %q: %d bytes, %v", key, len(got), err)
		}
		_ = o.Close()
	}
}

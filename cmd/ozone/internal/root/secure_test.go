package root

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// secureCluster is a secure store and the file with its admin key.
func secureCluster(t *testing.T) (om, keyFile string) {
	t.Helper()
	dir := t.TempDir()
	store := ozonetest.Start(t, ozonetest.Secure(), ozonetest.DataDir(dir))
	return store.OMAddress(), filepath.Join(dir, "admin.key")
}

// A thief of a secret can create another access key, so the operator must not believe that the user is locked out.
func TestRevocationNamesTheOtherKeys(t *testing.T) {
	dir := t.TempDir()
	store := ozonetest.Start(t, ozonetest.Secure(), ozonetest.DataDir(dir))
	store.Secret(t, "alice")
	key := iam.NewAccessKey()
	err := iam.NewDirectory(standalone.ClientOf(store), time.Now).Change(t.Context(), iam.User, "alice", func(_ *iam.Tx, u *iam.Identity) error {
		u.AccessKeys = append(u.AccessKeys, key)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	admin := func(args string) outcome {
		return runNetwork(t, store.OMAddress(), append([]string{"-D", "ozone.admin.key.file=" + filepath.Join(dir, "admin.key")}, strings.Fields(args)...)...)
	}
	for _, args := range []string{"s3 setsecret -u alice -s long-enough", "s3 revokesecret -u alice -y", "s3 user info alice"} {
		r := admin(args)
		r.wantCode(t, 0)
		for _, want := range []string{key.ID, "ozone s3 user delete 'alice'"} {
			if !strings.Contains(r.err, want) {
				t.Errorf("%s: got the warning %q, want it to contain %q", args, r.err, want)
			}
		}
	}
	admin("s3 user delete alice -y")
	if _, err := standalone.ClientOf(store).StoredSecret(t.Context(), key.ID); !errors.Is(err, ozerr.UserNotFound) {
		t.Errorf("after the advice was followed, the key has the error %v", err)
	}
}

func TestSecrets(t *testing.T) {
	om, keyFile := secureCluster(t)
	admin := func(args ...string) outcome {
		return runNetwork(t, om, append([]string{"-D", "ozone.admin.key.file=" + keyFile}, args...)...)
	}
	got := admin("s3", "getsecret", "-u", "alice")
	m := regexp.MustCompile(`^awsAccessKey=alice\nawsSecret=(\S{40})\n$`).FindStringSubmatch(got.out)
	got.wantCode(t, 0)
	wantEqual(t, "errors of getsecret", got.err, "")
	if m == nil {
		t.Fatalf("getsecret prints %q, want alice's access key and a secret of 40 characters", got.out)
	}
	if r := admin("s3", "getsecret", "-u", "bob", "-e"); !regexp.MustCompile(`^export AWS_ACCESS_KEY_ID='bob'\nexport AWS_SECRET_ACCESS_KEY='\S{40}'\n$`).MatchString(r.out) {
		t.Errorf("getsecret -e: %s", r)
	}
	for _, step := range []struct {
		args, out, err string
		code           int
	}{
		{"s3 getsecret -u alice", "", "S3_SECRET_ALREADY_EXISTS user alice has a secret, which was shown when it was created; setsecret replaces it, revokesecret removes it\n", 255},
		{"s3 setsecret -u alice -s short", "", "INVALID_ARGUMENT a secret has 8 to 256 characters\n", 255},
		{"s3 setsecret -u alice -s long-enough", "awsAccessKey=alice\nawsSecret=long-enough\n", "", 0},
		{"s3 revokesecret -u alice -y", "S3 secret revoked.\n", "", 0},
		{"s3 revokesecret -u alice -y", "", "USER_NOT_FOUND user alice has no secret\n", 255},
		{"s3 revokesecret -u mallory -y", "", "USER_NOT_FOUND user mallory does not exist\n", 255},
		{"s3 user create alice", "", "USER_ALREADY_EXISTS user alice already exists\n", 255},
		{"s3 user create carol --display-name Carol --email carol@example.com", "User carol is created\n", "", 0},
		{"s3 user set alice --email Carol@Example.com", "", "USER_ALREADY_EXISTS the e-mail address Carol@Example.com belongs to another user\n", 255},
		{"s3 user set mallory --email a@b", "", "USER_NOT_FOUND user mallory does not exist\n", 255},
		{"s3 user list", "alice\nbob\ncarol\n", "", 0},
		{"s3 user list --prefix b", "bob\n", "", 0},
		{"s3 user delete bob -y", "User bob is deleted\n", "", 0},
		{"s3 user info bob", "", "USER_NOT_FOUND user bob does not exist\n", 255},
	} {
		r := admin(strings.Fields(step.args)...)
		want := outcome{out: step.out, err: step.err, code: step.code}
		wantEqual(t, step.args, r, want)
	}
	var u struct {
		Name, DisplayName, Email, CanonicalID string
		HasSecret                             bool
	}
	if err := json.Unmarshal([]byte(admin("s3", "user", "info", "carol", "--json").out), &u); err != nil {
		t.Fatal(err)
	}
	wantEqual(t, "name", u.Name, "carol")
	wantEqual(t, "email", u.Email, "carol@example.com")
	wantEqual(t, "display name", u.DisplayName, "Carol")
	wantEqual(t, "length of the canonical id", len(u.CanonicalID), 64)
	wantEqual(t, "has a secret", u.HasSecret, false)
	if r := admin("s3", "getsecret", "-u", "alice"); !strings.HasPrefix(r.out, "awsAccessKey=alice\nawsSecret=") {
		t.Errorf("after revocation: stdout: got %q, want it to start with %q\n%v",
			r.out, "awsAccessKey=alice\nawsSecret=", r)
	} else if strings.Contains(r.out, m[1]) {
		t.Errorf("after revocation: got the old secret in %q, want a new one", r.out)
	}
}

// Without the right key every command fails at once, with one line that gives the reason.
func TestAdminKey(t *testing.T) {
	om, keyFile := secureCluster(t)
	other := filepath.Join(t.TempDir(), "other.key")
	if err := os.WriteFile(other, bytes.Repeat([]byte("ab"), 32), 0o600); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(keyFile); err != nil {
		t.Errorf("the admin key's file: got error %v, want none", err)
	} else if info.Mode().Perm() != 0o600 {
		t.Errorf("the admin key's file: got mode %o, want 600", info.Mode().Perm())
	}
	for _, command := range []string{"sh volume list", "s3 getsecret -u alice", "s3 user list", "admin om roles"} {
		for _, c := range []struct{ name, define, want string }{
			{"no key", "mini.log.level=info", "needs the admin key"},
			{"no key, but secure", "ozone.security.enabled=true", "secure mode needs the admin key"},
			{"another key", "ozone.admin.key.file=" + other, "different admin key"},
			{"no such file", "ozone.admin.key.file=" + other + "x", "no such file"},
			{"no key in the file", "ozone.admin.key.file=/dev/null", "64 hex digits"},
		} {
			r := runNetwork(t, om, append([]string{"-D", c.define}, strings.Fields(command)...)...)
			t.Run(command+" with "+c.name, func(t *testing.T) {
				r.wantFailure(t, "ADMIN_KEY_REFUSED ")
				wantContains(t, r.err, c.want)
				wantCount(t, r.err, "\n", 1)
				wantEqual(t, "output", r.out, "")
			})
		}
	}
	open := ozonetest.Start(t).OMAddress()
	if r := runNetwork(t, open, "-D", "ozone.admin.key.file="+keyFile, "sh", "volume", "list"); r.code != 255 {
		t.Errorf("an open store: exit code: got %v, want 255\n%v", r.code, r)
	} else if !strings.Contains(r.err, "open mode") {
		t.Errorf("an open store: stderr: got %q, want it to contain %q", r.err, "open mode")
	}
	if r := runNetwork(t, open, "s3", "getsecret", "-u", "alice"); r.code != 0 {
		t.Errorf("an open store: exit code: got %v, want 0\n%v", r.code, r)
	} else if !strings.HasPrefix(r.err, "Error: 'ozone s3 getsecret' operation works only when security is enabled.") {
		t.Errorf("an open store: stderr: got %q, want it to start with %q",
			r.err, "Error: 'ozone s3 getsecret' operation works only when security is enabled.")
	}
}

// The traffic between a client, om and a datanode reveals neither an object's bytes and name
// nor a user's secret.
func TestOnTheWire(t *testing.T) {
	dir := t.TempDir()
	store := ozonetest.Start(t, ozonetest.Secure(), ozonetest.DataDir(dir))
	key, err := keyfile.Load(filepath.Join(dir, "admin.key"))
	if err != nil {
		t.Fatal(err)
	}
	var wire tap
	network := rpc.ClientOptions{Key: key, DialTimeout: 30 * time.Second, Dial: wire.dial}
	om, err := omclient.New([]string{store.OMAddress()}, omclient.Options{RPC: network})
	if err != nil {
		t.Fatal(err)
	}
	nodes := dnclient.NewPool(dnclient.Options{RPC: network})
	c := client.New(om, nodes, client.DefaultConfig())
	planted, name := bytes.Repeat([]byte("planted bytes "), 100_000), "planted-name"
	secret, err := c.NewSecret(t.Context(), "planted-user")
	if err != nil {
		t.Fatal(err)
	}
	ref := client.BucketRef{Volume: "planted-volume", Bucket: "bucket"}
	for _, command := range []string{"sh volume create planted-volume", "sh bucket create planted-volume/bucket"} {
		must(t, store.OMAddress(), append([]string{"-D", "ozone.admin.key.file=" + filepath.Join(dir, "admin.key")}, strings.Fields(command)...)...)
	}
	if _, err := c.PutObject(t.Context(), client.KeyRef{BucketRef: ref, Key: name}, bytes.NewReader(planted), client.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	o, err := c.GetObject(t.Context(), client.KeyRef{BucketRef: ref, Key: name}, "")
	if err != nil {
		t.Fatal(err)
	}
	r := c.ReadObject(t.Context(), o, 0, -1)
	got, err := io.ReadAll(r)
	if err != nil {
		t.Fatalf("reading the object: got error %v, want none", err)
	}
	if !bytes.Equal(got, planted) {
		t.Fatalf("reading the object: got %d bytes that differ from the %d wanted", len(got), len(planted))
	}
	for _, closer := range []io.Closer{r, c, nodes, om} {
		if err := closer.Close(); err != nil {
			t.Error(err)
		}
	}
	seen := wire.bytes()
	if len(seen) < 2*len(planted) {
		t.Fatalf("only %d bytes on the wire", len(seen))
	}
	// These are too long to occur by chance in megabytes of encrypted data.
	for _, text := range []string{"planted", secret, "om.Submit", "dn.Write"} {
		if bytes.Contains(seen, []byte(text)) {
			t.Errorf("%q can be read on the wire", text)
		}
	}
}

// tap records the traffic of the connections that it dials.
type tap struct {
	mu   sync.Mutex
	wire bytes.Buffer
}

func (w *tap) dial(ctx context.Context, addr string) (net.Conn, error) {
	nc, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
	return tapped{nc, w}, err
}

func (w *tap) add(p []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.wire.Write(p)
}

func (w *tap) bytes() []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	return bytes.Clone(w.wire.Bytes())
}

type tapped struct {
	net.Conn
	tap *tap
}

func (c tapped) Write(p []byte) (int, error) {
	c.tap.add(p)
	return c.Conn.Write(p)
}

func (c tapped) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.tap.add(p[:n])
	return n, err
}

// Web pages require the token that "ozone admin token" prints with the admin key.
func TestPagesToken(t *testing.T) {
	dir := t.TempDir()
	settings := conf.Default()
	if err := settings.Set("ozone.security.enabled", "true", "test"); err != nil {
		t.Fatal(err)
	}
	store, err := standalone.Start(t.Context(), standalone.Options{DataDir: dir, Conf: settings})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	keyFile := filepath.Join(dir, "admin.key")
	token := strings.TrimSpace(must(t, store.OMAddress(), "-D", "ozone.admin.key.file="+keyFile, "admin", "token"))
	key, err := os.ReadFile(keyFile)
	if err != nil {
		t.Fatal(err)
	}
	if len(token) != 64 {
		t.Fatalf("got the token %q, want 64 characters", token)
	}
	if strings.Contains(string(key), token) {
		t.Fatalf("the token %q reveals the admin key", token)
	}
	for _, pages := range []string{store.OMPages(), store.GatewayPages()} {
		for path, free := range map[string]bool{"/healthz": true, "/readyz": true, "/": false, "/metrics": false, "/conf": false} {
			for _, shown := range []string{"", token, strings.Repeat("0", 64)} {
				req, err := http.NewRequestWithContext(t.Context(), "GET", pages+path, nil)
				if err != nil {
					t.Fatal(err)
				}
				if shown != "" {
					req.Header.Set("Authorization", "Bearer "+shown)
				}
				resp, err := http.DefaultClient.Do(req)
				if err != nil {
					t.Fatal(err)
				}
				_ = resp.Body.Close()
				want := http.StatusUnauthorized
				if free || shown == token {
					want = http.StatusOK
				}
				if resp.StatusCode != want {
					t.Errorf("%s%s with %q: got %d, want %d", pages, path, shown, resp.StatusCode, want)
				}
			}
		}
	}
	r := runNetwork(t, store.OMAddress(), "admin", "token")
	if r.code != 255 {
		t.Errorf("without a key: exit code: got %v, want 255\n%v", r.code, r)
	}
	if !strings.HasPrefix(r.err, "ADMIN_KEY_REFUSED ") {
		t.Errorf("without a key: stderr: got %q, want it to start with %q", r.err, "ADMIN_KEY_REFUSED ")
	}
}

// The shell writes to datanodes itself, which require the key too.
func TestShellOnASecureCluster(t *testing.T) {
	om, keyFile := secureCluster(t)
	file := filepath.Join(t.TempDir(), "in")
	if err := os.WriteFile(file, []byte("hello"), 0o600); err != nil {
		t.Fatal(err)
	}
	key := []string{"-D", "ozone.admin.key.file=" + keyFile}
	for _, command := range []string{"sh volume create vol1", "sh bucket create vol1/bucket", "sh key put vol1/bucket/k " + file} {
		must(t, om, append(key, strings.Fields(command)...)...)
	}
	if got := must(t, om, append(key, "sh", "key", "cat", "vol1/bucket/k")...); got != "hello" {
		t.Errorf("got %q", got)
	}
}

func TestNewOwnerMustExist(t *testing.T) {
	om, keyFile := secureCluster(t)
	admin := func(code int, args ...string) {
		t.Helper()
		args = append([]string{"-D", "ozone.admin.key.file=" + keyFile}, args...)
		if r := runNetwork(t, om, args...); r.code != code {
			t.Errorf("%s: %s", args, r)
		}
	}
	admin(0, "s3", "user", "create", "bob")
	admin(0, "sh", "bucket", "create", "s3v/photos")
	for owner, code := range map[string]int{"bob": 0, "root account": 0, "bbo": 255} {
		admin(code, "sh", "bucket", "update", "s3v/photos", "-u", owner)
	}
}

// A login name is no user of S3. As the owner of an object, it would keep the bucket's owner and policy away from it.
func TestObjectsOfCommandsBelongToTheBucketsOwner(t *testing.T) {
	dir := t.TempDir()
	store := ozonetest.Start(t, ozonetest.Secure(), ozonetest.DataDir(dir))
	bob := s3raw.New(store.Endpoint())
	bob.Sign = s3raw.SignAs("bob", store.Secret(t, "bob"))
	bob.MustPut(t, "/site", nil)
	const policy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*",
		"Action":"s3:GetObject","Resource":"arn:aws:s3:::site/public/*"}]}`
	if r := bob.Do(t.Context(), "PUT", "/site?policy", []byte(policy)); !r.OK() {
		t.Fatal(r)
	}
	file := filepath.Join(t.TempDir(), "in")
	if err := os.WriteFile(file, []byte("hello"), 0o600); err != nil {
		t.Fatal(err)
	}
	key := []string{"-D", "ozone.admin.key.file=" + filepath.Join(dir, "admin.key")}
	for _, folder := range []string{"public", "private"} {
		for _, command := range []string{
			"sh key put s3v/site/$/1 " + file, "sh key cp s3v/site $/1 $/2",
			"fs -mkdir -p /s3v/site/$", "fs -put " + file + " /s3v/site/$/3", "fs -cp /s3v/site/$/3 /s3v/site/$/4",
		} {
			must(t, store.OMAddress(), append(key, strings.Fields(strings.ReplaceAll(command, "$", folder))...)...)
		}
	}

	// The administrator has no row among om's users.
	must(t, store.OMAddress(), append(key, "sh", "bucket", "create", "s3v/other", "-u", "root account")...)
	must(t, store.OMAddress(), append(key, "sh", "key", "put", "s3v/other/k", file)...)
	acl := must(t, store.OMAddress(), append(key, "sh", "key", "getacl", "s3v/other/k")...)
	if strings.Count(acl, `"name"`) != 1 || !strings.Contains(acl, "root account") {
		t.Errorf("got the ACL %s, want only the bucket's owner", acl)
	}

	stranger := s3raw.New(store.Endpoint())
	for _, name := range []string{"1", "2", "3", "4"} {
		stranger.MustGet(t, "/site/public/"+name, []byte("hello"))
		bob.MustGet(t, "/site/private/"+name, []byte("hello"))
		if status, _, _ := stranger.Get("/site/private/" + name); status != http.StatusForbidden {
			t.Errorf("a stranger gets %d for private/%s, want 403", status, name)
		}
	}
}

func TestACLShowsAGrantToADeletedUser(t *testing.T) {
	dir := t.TempDir()
	store := ozonetest.Start(t, ozonetest.Secure(), ozonetest.DataDir(dir))
	store.Secret(t, "carol")
	bob := s3raw.New(store.Endpoint())
	bob.Sign = s3raw.SignAs("bob", store.Secret(t, "bob"))
	if r := bob.Do(t.Context(), "PUT", "/site", nil, "x-amz-grant-read", "id=carol"); !r.OK() {
		t.Fatal(r)
	}
	key := []string{"-D", "ozone.admin.key.file=" + filepath.Join(dir, "admin.key")}
	must(t, store.OMAddress(), append(key, "s3", "user", "delete", "carol", "-y")...)
	acl := must(t, store.OMAddress(), append(key, "sh", "bucket", "getacl", "s3v/site")...)
	if !regexp.MustCompile(`"name" : "[0-9a-f]{64}"`).MatchString(acl) {
		t.Errorf("got the ACL %s, want the id of the deleted user", acl)
	}
}

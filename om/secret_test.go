package om

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func secretRequest(name string, action ompb.GetSecret_Action, secret string) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_GetSecret{GetSecret: &ompb.GetSecret{Name: name, Action: action, Secret: secret}}}
}

// iamKey returns a request for the first IAM user, carol, with an access key.
func iamKey(id, secret string, sealed []byte) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_ChangeIam{ChangeIam: &ompb.ChangeIAM{Documents: []*ompb.IAMDocument{{
		Name: "user/carol", Content: []byte("{}"), Keys: []*ompb.AccessKey{{Id: id, Secret: secret, SealedSecret: sealed}},
	}}}}}
}

func wantError(t testing.TB, s *Server, req *ompb.Request, code ozerr.Code) {
	t.Helper()
	if _, err := s.Submit(testContext(t), req); !errors.Is(err, code) {
		t.Errorf("%v: %v, want %s", req, err, code)
	}
}

func TestSecrets(t *testing.T) {
	const get, set, revoke, verify = ompb.GetSecret_GET, ompb.GetSecret_SET, ompb.GetSecret_REVOKE, ompb.GetSecret_VERIFY
	dir := t.TempDir()
	cfg, _ := testConfig(t, dir)
	cfg.Secure = true
	var log bytes.Buffer
	s, err := Open(cfg, zerolog.New(zerolog.SyncWriter(&log)))
	if err != nil {
		t.Fatal(err)
	}
	wantError(t, s, secretRequest("alice", verify, ""), ozerr.UserNotFound)
	first := secretRequest("alice", get, "")
	first.ClientId, first.Sequence = "c", 1
	made := submit(t, s, first).GetUser()
	if len(made.Secret) != 40 {
		t.Fatalf("the secret has %d characters, want 40", len(made.Secret))
	}
	if made.Name != "alice" {
		t.Errorf("got the user %q, want alice", made.Name)
	}
	if !made.HasSecret {
		t.Errorf("HasSecret of %s is false, want true", made.Name)
	}
	if made.SealedSecret != nil {
		t.Errorf("got the sealed secret %x, want none", made.SealedSecret)
	}
	if again := submit(t, s, first).GetUser().Secret; again != made.Secret { // its response was lost
		t.Errorf("secret for a retry: got %q, want %q", again, made.Secret)
	}
	wantError(t, s, secretRequest("alice", get, ""), ozerr.SecretAlreadyShown)
	if got := submit(t, s, secretRequest("alice", verify, "")).GetUser().Secret; got != made.Secret {
		t.Errorf("secret for a gateway: got %q, want %q", got, made.Secret)
	}
	if other := submit(t, s, secretRequest("bob", get, "")).GetUser().Secret; other == made.Secret {
		t.Error("two users got the same secret, want different ones")
	}
	for _, bad := range []string{"", "7-chars", "pasted-space ", "line\nbreak", strings.Repeat("x", 257)} {
		wantError(t, s, secretRequest("alice", set, bad), ozerr.InvalidArgument)
	}
	for _, good := range []string{"with a space", "ümlautümlaut", "8-chars!"} {
		submit(t, s, secretRequest("alice", set, good))
		if got := submit(t, s, secretRequest("alice", verify, "")).GetUser().Secret; got != good {
			t.Errorf("secret: got %q, want %q", got, good)
		}
	}
	find := &ompb.Request{Op: &ompb.Request_FindUser{FindUser: &ompb.FindUser{Name: "alice"}}}
	found := submit(t, s, find).GetUser()
	if !found.HasSecret {
		t.Errorf("FindUser returns %v, want HasSecret", found)
	}
	if found.Secret != "" {
		t.Errorf("FindUser returns the secret %q, want none", found.Secret)
	}
	if found.SealedSecret != nil {
		t.Errorf("FindUser returns the sealed secret %x, want none", found.SealedSecret)
	}
	submit(t, s, secretRequest("alice", revoke, ""))
	wantError(t, s, secretRequest("alice", verify, ""), ozerr.UserNotFound)
	wantError(t, s, secretRequest("alice", revoke, ""), ozerr.UserNotFound)
	wantError(t, s, secretRequest("unknown", revoke, ""), ozerr.UserNotFound)
	wantError(t, s, secretRequest("not a name", get, ""), ozerr.InvalidArgument)
	smuggled := &ompb.Request{Op: &ompb.Request_SetUser{SetUser: &ompb.SetUser{Name: "bob", SealedSecret: []byte("x")}}}
	wantError(t, s, smuggled, ozerr.PermissionDenied)
	submit(t, s, secretRequest("alice", set, "secret-at-rest"))
	wantError(t, s, iamKey("AKIA1", "key-at-rest", nil), ozerr.PreconditionFailed) // a change of a secret is a change of IAM
	withKey := iamKey("AKIA1", "key-at-rest", nil)
	withKey.GetChangeIam().IfVersion = submit(t, s, ompb.New(&ompb.GetIAM{})).GetIam().GetVersion()
	submit(t, s, withKey)
	owner := submit(t, s, secretRequest("AKIA1", verify, "")).GetUser()
	if owner.Secret != "key-at-rest" {
		t.Errorf("the IAM key has the secret %q, want key-at-rest", owner.Secret)
	}
	if owner.Name != "carol" {
		t.Errorf("the IAM key belongs to %q, want carol", owner.Name)
	}
	if owner.IamVersion == 0 {
		t.Errorf("the IAM key is %v, want it with the version of IAM", owner)
	}
	wantError(t, s, iamKey("AKIA2", "", []byte("x")), ozerr.PermissionDenied)
	closeServer(t, s)

	for _, secret := range []string{made.Secret, "secret-at-rest", "8-chars!", "key-at-rest"} {
		if strings.Contains(log.String(), secret) {
			t.Error("a secret is in the log")
		}
		notOnDisk(t, dir, secret)
	}
	s = openServer(t, cfg)
	if got := submit(t, s, secretRequest("alice", verify, "")).GetUser().Secret; got != "secret-at-rest" {
		t.Errorf("after a restart it is %q", got)
	}
	closeServer(t, s)
}

// TestOtherKeys: if a key is missing or another one, om refuses to start, and starts again with the old one. An
// administrator can give up the secrets.
func TestOtherKeys(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	cfg.Secure = true
	s := openServer(t, cfg)
	submit(t, s, secretRequest("alice", ompb.GetSecret_SET, "secret-of-alice"))
	closeServer(t, s)
	refused := func(want string) string {
		t.Helper()
		s, err := Open(cfg, zerolog.Nop())
		if err == nil {
			closeServer(t, s)
			t.Fatalf("om starts, want %q", want)
		}
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
		return err.Error()
	}
	for name, want := range map[string]string{"admin.key": "the admin key " + cfg.Dir, "secret.key": "put the old secret.key there"} {
		path := filepath.Join(cfg.Dir, name)
		if err := os.Rename(path, path+".away"); err != nil {
			t.Fatal(err)
		}
		refused(want)
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a new %s was left: %v", name, err)
		}
		if err := os.Rename(path+".away", path); err != nil {
			t.Fatal(err)
		}
	}
	s = openServer(t, cfg)
	if got := submit(t, s, secretRequest("alice", ompb.GetSecret_VERIFY, "")).GetUser().Secret; got != "secret-of-alice" {
		t.Errorf("with the old keys it is %q", got)
	}
	closeServer(t, s)

	cfg.SecretKey = strings.Repeat("ab", keyfile.Size)
	message := refused("ozone.om.s3.secret.key.lost=")
	_, lost, _ := strings.Cut(message, "ozone.om.s3.secret.key.lost=")
	cfg.LostSecretKeys = strings.Fields(lost)[:1]
	s = openServer(t, cfg)
	status, err := s.Status(testContext(t))
	if err != nil {
		t.Error(err)
	} else if !slices.ContainsFunc(status.Problems, func(p *ompb.Problem) bool { return slices.Equal(p.Items, []string{"alice"}) }) {
		t.Errorf("got the problems %v, want one that names alice", status.Problems)
	}
	problems := func() ([]*ompb.Problem, error) {
		status, err := s.Status(testContext(t))
		return status.GetProblems(), err
	}
	quotes := advice.Quotes{"secrets-unreadable": "revokesecret -u NAME, then ozone s3 getsecret"}
	advice.Status{Problems: problems}.Follow(t, quotes, func() {
		submit(t, s, secretRequest("alice", ompb.GetSecret_REVOKE, ""))
		submit(t, s, secretRequest("alice", ompb.GetSecret_GET, ""))
	})
	closeServer(t, s)
	cfg.LostSecretKeys = nil
	closeServer(t, openServer(t, cfg))
}

// notOnDisk checks that no file under dir holds text.
func notOnDisk(t testing.TB, dir, text string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		if bytes.Contains(content, []byte(text)) {
			t.Errorf("a secret is in %s", path)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

func TestOpenModeHasNoSecrets(t *testing.T) {
	dir := t.TempDir()
	cfg, _ := testConfig(t, dir)
	s := openServer(t, cfg)
	defer closeServer(t, s)
	wantError(t, s, secretRequest("alice", ompb.GetSecret_GET, ""), ozerr.NotSupported)
	for _, name := range []string{"admin.key", "secret.key"} {
		if _, err := os.Stat(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// The RPC server of a secure om requires the admin key that om has created. A restart keeps this key.
func TestAdminKeyOnTheRPC(t *testing.T) {
	dir := t.TempDir()
	cfg, _ := testConfig(t, dir)
	cfg.Secure, cfg.Address = true, "127.0.0.1:0"
	for range 2 { // the second start uses the key of the first
		s := openServer(t, cfg)
		key, err := keyfile.Load(filepath.Join(dir, "admin.key"))
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			key  []byte
			want error
		}{{key, nil}, {nil, ozerr.AdminKeyRefused}, {make([]byte, keyfile.Size), ozerr.AdminKeyRefused}} {
			caller := rpc.NewClient(s.RPCAddr(), rpc.ClientOptions{Key: c.key})
			var resp ompb.Response
			err := caller.Call(testContext(t), "om.Submit", &ompb.Request{Op: &ompb.Request_GetRoles{GetRoles: &ompb.GetRoles{}}}, &resp)
			if !errors.Is(err, c.want) {
				t.Errorf("%v, want %v", err, c.want)
			}
			_ = caller.Close()
		}
		closeServer(t, s)
		cfg.AdminKeyFile = filepath.Join(dir, "admin.key")
	}
}

// An om that has created the keys of its group keeps them when it leads after another om has.
func TestCreatorOfTheKeysLeadsLater(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		g, dir := newGroup(t), t.TempDir()
		admin, secret := filepath.Join(dir, "admin.key"), filepath.Join(dir, "secret.key")
		for id := range g.configs {
			g.configure(id, func(c *Config) { c.Secure, c.AdminKeyFile, c.SecretKeyFile = true, admin, secret })
		}
		g.configure("om1", func(c *Config) { // so that another om wins the first election
			c.Raft.HeartbeatTimeout, c.Raft.ElectionTimeout = 4*c.Raft.HeartbeatTimeout, 4*c.Raft.ElectionTimeout
		})
		g.form() // om1 starts first, and creates the files
		if g.servers["om1"].current.Load() != nil {
			t.Fatal("om1 has led already")
		}
		g.lead("om1")
		g.createVolume("late")
		for _, file := range []string{admin, secret} {
			if _, err := os.Stat(file); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestSecretKeyChangesWithRollingRestarts(t *testing.T) {
	testenv.Medium(t)
	simnet.Run(t, func(t *testing.T) {
		g, admin := newGroup(t), filepath.Join(t.TempDir(), "admin.key")
		oldKey, newKey := string(keyfile.New()), string(keyfile.New())
		for id := range g.configs {
			g.configure(id, func(c *Config) { c.Secure, c.AdminKeyFile, c.SecretKey = true, admin, oldKey })
		}
		g.form()
		must := func(req *ompb.Request) *ompb.Response {
			t.Helper()
			resp, err := g.ask(req)
			if err != nil {
				t.Fatal(err)
			}
			return resp
		}
		must(iamKey("AKIA1", "secret-of-AKIA1", nil))
		must(secretRequest("alice", ompb.GetSecret_SET, "secret-of-alice"))
		must(ompb.New(&ompb.CreateBucket{Volume: "s3v", Bucket: "photos", S3: true}))
		target := &ompb.TargetAddress{Url: "http://other", Bucket: "copy", AccessKey: "a", Secret: "secret-of-target"}
		must(ompb.New(&ompb.ChangeTargets{Ref: &ompb.BucketRef{Bucket: "photos"},
			Change: &ompb.ChangeTargets_Address{Address: target}}))
		for _, keys := range []string{oldKey + newKey, newKey + oldKey, newKey} {
			if keys == newKey { // the fourth secret is the token key
				if got := must(ompb.New(&ompb.ResealSecrets{})).GetResealedSecrets(); got.Count != 4 {
					t.Fatalf("resealed secrets: got %v, want 4", got.Count)
				} else if got.Unreadable != nil {
					t.Fatalf("unreadable secrets: got %v, want none", got.Unreadable)
				}
			}
			for _, id := range []string{"om1", "om2", "om3"} {
				g.stop(id)
				g.configure(id, func(c *Config) { c.SecretKey = keys })
				g.start(id)
				g.until(id+" is open", g.servers[id].isOpen)
				g.lead(id)
				for _, user := range []string{"alice", "AKIA1"} {
					if got := must(secretRequest(user, ompb.GetSecret_VERIFY, "")).GetUser().Secret; got != "secret-of-"+user {
						t.Errorf("%s has the secret %q", user, got)
					}
				}
			}
		}
	})
}

// After a successful reseal, the operator removes all keys but the first.
func TestResealNeedsTheSameFirstKeyOnAllOMs(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		g, admin := newGroup(t), filepath.Join(t.TempDir(), "admin.key")
		oldKey, newKey := string(keyfile.New()), string(keyfile.New())
		for id := range g.configs {
			g.configure(id, func(c *Config) { c.Secure, c.AdminKeyFile, c.SecretKey = true, admin, oldKey+newKey })
		}
		g.form()
		wantRefusal := func(want string) {
			t.Helper()
			g.until(want, func() bool { // the leader needs a moment to connect to a restarted om
				_, err := g.ask(ompb.New(&ompb.ResealSecrets{}))
				if err == nil {
					t.Fatalf("the reseal succeeds, want %q", want)
				}
				return strings.Contains(err.Error(), want)
			})
		}
		g.stop("om1")
		wantRefusal("om1 does not answer")
		g.configure("om1", func(c *Config) { c.SecretKey = newKey + oldKey })
		g.start("om1")
		g.until("om1 is open", g.servers["om1"].isOpen)
		for _, id := range []string{"om1", "om2"} {
			g.lead(id)
			wantRefusal("different first keys")
		}
	})
}

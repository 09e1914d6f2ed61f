package s3g_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/encryption"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse/ssetest"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// gatewayWithKeys adds a gateway to a store, and returns the URL of a bucket there.
func gatewayWithKeys(t *testing.T, store *ozonetest.Cluster, keys encryption.MasterKeys) string {
	cfg := s3g.DefaultConfig()
	cfg.HTTPAddress, cfg.AdminAddress, cfg.MasterKeys = "127.0.0.1:0", "", keys
	s, err := s3g.Open(t.Context(), cfg, standalone.ClientOf(store), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	url := "http://" + s.HTTPAddr() + "/encrypted"
	ask(t, "PUT", url, "")
	return url
}

func putWithKMS(t *testing.T, url, id string) {
	t.Helper()
	status, _, answer := ask(t, "PUT", url, "secret", sseName, "aws:kms", sseName+"-aws-kms-key-id", id)
	if status != 200 {
		t.Fatalf("PUT: %d %s", status, answer)
	}
}

func TestLastGatewayThatDecryptsAnObjectMustNotStop(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	secret := ":" + strings.Repeat("A", 43) + "=\n"
	ring, err := sse.ParseKeyring([]byte("current" + secret + "old" + secret))
	if err != nil {
		t.Fatal(err)
	}
	cfg := ssetest.Vault(t, false, "old")
	vault, err := sse.NewVault(cfg)
	if err != nil {
		t.Fatal(err)
	}
	for name, keys := range map[string]encryption.MasterKeys{
		"key file": {ClusterKeys: ring, StaticKMS: true},
		"Vault":    {KMS: vault},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store := ozonetest.Start(t, ozonetest.Set("ozone.s3g.sse.keys", "current"+secret))
			url := gatewayWithKeys(t, store, keys)
			awaitStopAnswer(t, store, url, "")
			putWithKMS(t, url+"/key", "old")
			awaitStopAnswer(t, store, url, `cannot use the encryption key "old"`)
			gatewayWithKeys(t, store, keys)
			awaitStopAnswer(t, store, url, "")
			if keys.KMS != nil { // while Vault fails everywhere, the answer is unknown
				if err := os.Remove(cfg.TokenFile); err != nil {
					t.Fatal(err)
				}
				awaitStopAnswer(t, store, url, `cannot use the encryption key "old"`)
			}
		})
	}
}

// awaitStopAnswer asks whether the gateway of a URL may stop, until the answer is no with the given reason, or yes if
// the reason is "". A gateway that announces itself late causes another no, but a wrong yes is never acceptable.
func awaitStopAnswer(t *testing.T, store *ozonetest.Cluster, url, reason string) {
	t.Helper()
	host, _ := os.Hostname()
	name := host + strings.TrimSuffix(strings.TrimPrefix(url, "http://127.0.0.1"), "/encrypted")
	testenv.EventuallyWithin(t, 2*time.Minute, "the answer has the reason: "+reason, func() (any, bool) {
		answer, err := standalone.ClientOf(store).OKToStop(t.Context(), name)
		if answer.OK && reason != "" {
			t.Fatalf("the answer is %+v; want the reason %q", answer, reason)
		}
		return []any{answer, err}, answer.OK == (reason == "") && strings.Contains(strings.Join(answer.Reasons, " "), reason)
	})
}

func TestStatusReportsVaultWhileRequestsFail(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	store, cfg := ozonetest.Start(t), ssetest.Vault(t, false, "remote")
	vault, err := sse.NewVault(cfg)
	if err != nil {
		t.Fatal(err)
	}
	setToken := func(token string) {
		if err := os.WriteFile(cfg.TokenFile, []byte(token), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	url := gatewayWithKeys(t, store, encryption.MasterKeys{KMS: vault}) + "/key"
	putWithKMS(t, url, "remote")
	setToken("expired")
	ask(t, "GET", url, "")
	statusOf(t, store).Follow(t, advice.Quotes{"encryption-keys-missing": "accepts the gateway's token"}, func() {
		setToken(ssetest.Token)
	})

	for _, token := range []string{"expired", "not\na header"} { // with the second, no request reaches Vault
		setToken(token)
		ask(t, "PUT", url, "secret", sseName, "aws:kms", sseName+"-aws-kms-key-id", "remote")
		awaitProblem(t, store, "encryption-keys-missing", true)
		setToken(ssetest.Token)
		awaitProblem(t, store, "encryption-keys-missing", false)
	}
}

func TestIdleGatewayNoticesAFailingVault(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	store, cfg := ozonetest.Start(t), ssetest.Vault(t, false, "main")
	cfg.Key = "main"
	vault, err := sse.NewVault(cfg)
	if err := errors.Join(err, os.WriteFile(cfg.TokenFile, []byte("expired"), 0o600)); err != nil {
		t.Fatal(err)
	}
	gatewayWithKeys(t, store, encryption.MasterKeys{KMS: vault})
	quotes := advice.Quotes{"vault-access-expiring": "Write a new token", "encryption-keys-missing": "token"}
	statusOf(t, store).Follow(t, quotes, func() {
		status, err := standalone.ClientOf(store).Status(t.Context())
		if !strings.Contains(fmt.Sprint(status.Problems), "403 for transit/encrypt/main: permission denied") {
			t.Errorf("the status lacks Vault's reason: %v, %v", status.Problems, err)
		}
		if err := os.WriteFile(cfg.TokenFile, []byte(ssetest.Token), 0o600); err != nil {
			t.Fatal(err)
		}
	})
}

func TestDefaultKeyOfABucketIsTried(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	store := ozonetest.Start(t)
	gateway := func(key string) string {
		vault, err := sse.NewVault(ssetest.Vault(t, false, key))
		if err != nil {
			t.Fatal(err)
		}
		return gatewayWithKeys(t, store, encryption.MasterKeys{KMS: vault})
	}
	url := gateway("main") + "?encryption"
	doc := "<ServerSideEncryptionConfiguration>" + byKMS + "</ServerSideEncryptionConfiguration>"
	for key, want := range map[string]int{"typo": 400, "main": 200} {
		if status, _, answer := ask(t, "PUT", url, strings.Replace(doc, "main", key, 1)); status != want {
			t.Fatalf("the default key %s: %d %s", key, status, answer)
		}
	}
	gateway("other")
	awaitProblem(t, store, "encryption-keys-missing", true)
}

func TestLostKeyIsForgottenWithItsLastObject(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	store := ozonetest.Start(t)
	ring, err := sse.ParseKeyring(sse.NewKeyFile())
	if err != nil {
		t.Fatal(err)
	}
	url := gatewayWithKeys(t, store, encryption.MasterKeys{ClusterKeys: ring}) + "/key"
	_, _, answer := ask(t, "POST", url+"?uploads", "", sseName, "AES256")
	_, id, _ := strings.Cut(answer, "<UploadId>")
	id, _, _ = strings.Cut(id, "<")
	withoutKey := gatewayWithKeys(t, store, encryption.MasterKeys{}) + "/key"
	ask(t, "PUT", withoutKey+"?partNumber=1&uploadId="+id, "secret")
	awaitProblem(t, store, "encryption-keys-missing", true)
	ask(t, "DELETE", url+"?uploadId="+id, "")
	awaitProblem(t, store, "encryption-keys-missing", false)
}

func TestStatusReportsALostKeyFile(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	file := filepath.Join(t.TempDir(), "sse.key")
	if err := sse.CreateKeyFile(file); err != nil {
		t.Fatal(err)
	}
	store := ozonetest.Start(t, ozonetest.Set("ozone.s3g.sse.key.file", file))
	ring, err := sse.ReadKeyring(file)
	if err != nil {
		t.Fatal(err)
	}
	other := gatewayWithKeys(t, store, encryption.MasterKeys{ClusterKeys: ring})
	if err := errors.Join(os.Rename(file, file+".copy"), os.WriteFile(file, sse.NewKeyFile(), 0o600)); err != nil {
		t.Fatal(err)
	}
	awaitProblem(t, store, "encryption-key-file-changed", true)
	awaitStopAnswer(t, store, other, "would lose an encryption key")
	statusOf(t, store).Follow(t, advice.Quotes{"encryption-key-file-changed": "Put your copy of the file back"}, func() {
		if err := os.Rename(file+".copy", file); err != nil {
			t.Fatal(err)
		}
	})
}

// awaitProblem waits until the status has a kind of problem, or no longer has it.
func awaitProblem(t *testing.T, store *ozonetest.Cluster, kind string, want bool) {
	t.Helper()
	ofKind := func(p client.Problem) bool { return p.Kind == kind }
	testenv.EventuallyWithin(t, 2*time.Minute, fmt.Sprintf("the status has %s: %t", kind, want), func() (any, bool) {
		status, err := standalone.ClientOf(store).Status(t.Context())
		return status.Problems, err == nil && slices.ContainsFunc(status.Problems, ofKind) == want
	})
}

func TestBackupGetsKeysFromAPipe(t *testing.T) {
	keys := sse.NewKeyFile()
	pipe, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	_, err = writer.Write(keys)
	settings := conf.Default()
	err = errors.Join(err, writer.Close(), settings.Set("ozone.s3g.sse.key.file", fmt.Sprint("/dev/fd/", pipe.Fd()), "test"))
	if err != nil {
		t.Fatal(err)
	}
	if cfg, err := s3g.FromConf(settings); err != nil {
		t.Error(err)
	} else if !bytes.Equal(cfg.ClusterKeysText, keys) {
		t.Errorf("the backup would get the keys %q, want %q", cfg.ClusterKeysText, keys)
	}
}

package backup

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/discovery"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/standalone"
)

func TestDamagedKeysAreNotBackedUp(t *testing.T) {
	file, intact := filepath.Join(t.TempDir(), "sse.key"), sse.NewKeyFile()
	settings, err := conf.Load(conf.Options{Defines: []string{"ozone.s3g.sse.key.file=" + file}})
	if err != nil {
		t.Fatal(err)
	}
	flipped := bytes.Clone(intact)
	flipped[20] ^= 1
	for name, content := range map[string][]byte{"intact": intact, "flipped": flipped, "short": intact[:20], "empty": {}} {
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := encryptionKeys(&cli.Session{}, settings, ""); (err == nil) != (name == "intact") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// The store has its keys from a setting, so there is no file with which the command could compare.
func TestBackupNeedsAllKeysOfTheGateways(t *testing.T) {
	t.Parallel()
	key := func(id, letter string) string { return id + ":" + strings.Repeat(letter, 43) + "=\n" }
	current, old := key("current", "A"), key("old", "E")
	c := standalone.ClientOf(ozonetest.Start(t, ozonetest.Set("ozone.s3g.sse.keys", strings.Join(strings.Fields(current+old), ","))))
	for keys, enough := range map[string]bool{
		current + old: true, old + current + key("more", "I"): true, current: false, current + key("old", "I"): false,
	} {
		err := checkKeysMatchGateways(t.Context(), &backup.Store{Client: c, EncryptionKeys: []byte(keys)}, false)
		if (err == nil) != enough {
			t.Errorf("with the keys %q: %v", keys, err)
		}
	}
}

func TestBackupNeedsNoKeysOnlyIfTheStoreHasNone(t *testing.T) {
	t.Parallel()
	for _, isKeyless := range []bool{true, false} {
		store, err := standalone.Start(t.Context(), standalone.Options{DataDir: t.TempDir(), NoNewSSEKey: isKeyless})
		if err != nil {
			t.Fatal(err)
		}
		testenv.Eventually(t, "the gateway to announce itself", func() bool {
			gateways, _ := store.Client().RunningGateways(t.Context())
			return len(gateways) > 0
		})
		if err := checkKeysMatchGateways(t.Context(), &backup.Store{Client: store.Client()}, false); (err == nil) != isKeyless {
			t.Errorf("keyless = %v: got %v", isKeyless, err)
		}
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	}
}

func TestCopyOfAStoreIsNotBackedUp(t *testing.T) {
	local := discovery.Store{Data: t.TempDir()}
	if err := errors.Join(checkStoreIsOriginal(local), os.WriteFile(filepath.Join(local.Data, "copy-of"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if checkStoreIsOriginal(local) == nil {
		t.Error("checkStoreIsOriginal accepts a store that is marked as a copy")
	}
}

func TestRunTakesTheKeyOfMinIO(t *testing.T) {
	key := "my-key:" + strings.Repeat("A", 43) + "="
	s := &cli.Session{Vars: []string{"MINIO_KMS_SECRET_KEY=" + key}}
	settings, err := conf.Load(conf.Options{})
	if err != nil {
		t.Fatal(err)
	}
	got, err := encryptionKeys(s, settings, "")
	if want := key + "\n\n" + keyfile.ServesKMS + "\n"; string(got) != want {
		t.Errorf("got %q (%v), want %q", got, err, want)
	}
}

package encryption

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse/ssetest"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// withKeys takes keys such as "id:A", whose last letter determines the key.
func withKeys(t *testing.T, keys ...string) MasterKeys {
	rest := strings.Repeat("A", 42) + "=\n"
	ring, err := sse.ParseKeyring([]byte(strings.Join(keys, rest) + rest))
	if err != nil {
		t.Fatal(err)
	}
	return MasterKeys{ClusterKeys: ring, StaticKMS: true}
}

func wrapWith(t *testing.T, keys MasterKeys, key sse.DataKey, spec Spec) *client.Encryption {
	meta, err := New(keys, nil, nil).Wrap(t.Context(), key, spec)
	if err != nil {
		t.Fatal(err)
	}
	return &meta
}

func TestRewrapNeverMovesToTheDemoKey(t *testing.T) {
	const demo = "demo:YSBwdWJsaWMga2V5LCBmb3IgZGVtbyB1c2Ugb25seS4=\n"
	own := string(sse.NewKeyFile())
	for _, c := range []struct {
		first, second string
		isRefused     bool
	}{{demo, own, true}, {own, demo, false}} {
		before, _ := sse.ParseKeyring([]byte(c.second))
		during, _ := sse.ParseKeyring([]byte(c.first + c.second))
		old := client.DataKey{Kind: sse.KindS3}
		old.Wrapped, old.KeyID = before.Wrap(sse.NewDataKey())
		got, err := MasterKeys{ClusterKeys: during}.Rewrapper()(t.Context(), old)
		if (err != nil) != c.isRefused || (got.KeyID == old.KeyID) != c.isRefused {
			t.Errorf("from %s: got the key %s and the error %v, want refused = %v", old.KeyID, got.KeyID, err, c.isRefused)
		}
	}
}

// After a rewrap, the newest keys alone decrypt the same data key, and a second rewrap changes nothing.
func TestRewrapWithClusterKeys(t *testing.T) {
	before := withKeys(t, "old:A", "tenant:B")
	during := withKeys(t, "new:C", "tenant:D", "old:A", "tenant:B")
	after := withKeys(t, "new:C", "tenant:D")
	for wantID, spec := range map[string]Spec{
		"new":    {Algorithm: "AES256"},
		"tenant": {Algorithm: "aws:kms", KeyID: "tenant", context: "e30="},
	} {
		key := sse.NewDataKey()
		meta := wrapWith(t, before, key, spec)
		if err := after.Try(t.Context(), meta.DataKey()); err == nil {
			t.Errorf("%s: Try without the old key: got no error, want one", wantID)
		}
		if _, err := after.Rewrapper()(t.Context(), meta.DataKey()); !errors.Is(err, client.ErrUnusableKey) {
			t.Errorf("%s: a rewrap without the old key: got %v, want %v", wantID, err, client.ErrUnusableKey)
		}
		rewrapped, err := during.Rewrapper()(t.Context(), meta.DataKey())
		if err != nil {
			t.Fatal(err)
		}
		fresh := wrapWith(t, after, key, spec)
		if got, want := rewrapped.KeyID+":"+rewrapped.KeyChecksum, wantID+":"+fresh.KeyChecksum; got != want {
			t.Errorf("got the master key %s, want %s", got, want)
		}
		meta.WrappedKey = rewrapped.Wrapped
		meta.KeyID = rewrapped.KeyID
		if got, err := New(after, nil, nil).DataKey(t.Context(), meta, nil); err != nil || got != key {
			t.Errorf("%s: got the data key %x and the error %v, want %x", wantID, got[:], err, key[:])
		}
		again, err := during.Rewrapper()(t.Context(), rewrapped)
		if err != nil || !bytes.Equal(again.Wrapped, rewrapped.Wrapped) {
			t.Errorf("%s: a second rewrap: got %x and the error %v, want %x",
				wantID, again.Wrapped, err, rewrapped.Wrapped)
		}
	}
}

// Only a key that Vault lacks or refuses lets a rewrap go on with the other objects.
func TestKeysThatVaultCannotUse(t *testing.T) {
	withVault := func(cfg sse.VaultConfig) MasterKeys {
		vault, err := sse.NewVault(cfg)
		if err != nil {
			t.Fatal(err)
		}
		return MasterKeys{KMS: vault}
	}
	cfg := ssetest.Vault(t, false, "k")
	good := withVault(cfg)
	meta := wrapWith(t, good, sse.NewDataKey(), Spec{Algorithm: "aws:kms", KeyID: "k"})
	cfg.TokenFile = os.DevNull
	for _, c := range []struct {
		name           string
		keys           MasterKeys
		read           string // the code of S3
		works, skipped bool
	}{
		{name: "the right Vault", keys: good, works: true},
		{name: "no Vault", read: "InternalError", skipped: true},
		{name: "no such key", keys: withVault(ssetest.Vault(t, false)), read: "KMS.NotFoundException", skipped: true},
		{name: "no token", keys: withVault(cfg), read: "AccessDenied", skipped: true},
		{name: "a sealed Vault", keys: withVault(ssetest.Vault(t, true, "k")), read: "ServiceUnavailable"},
	} {
		if err := c.keys.Try(t.Context(), meta.DataKey()); (err == nil) != c.works {
			t.Errorf("%s: Try returns %v, want a success: %t", c.name, err, c.works)
		}
		_, err := c.keys.Rewrapper()(t.Context(), meta.DataKey())
		if (err == nil) != c.works || errors.Is(err, client.ErrUnusableKey) != c.skipped {
			t.Errorf("%s: the rewrap returns %v, want a success: %t, skipped: %t", c.name, err, c.works, c.skipped)
		}
		k := New(c.keys, nil, nil)
		_, err = k.DataKey(t.Context(), meta, nil)
		var code string
		if refusal, ok := errors.AsType[*s3err.Error](err); ok {
			code = refusal.Code
		}
		if code != c.read {
			t.Errorf("%s: a read returns %v, want the code %q", c.name, err, c.read)
		}
		if got := k.MissingKeys(); (len(got) == 0) != c.works {
			t.Errorf("%s: got the missing keys %q, want none: %t", c.name, got, c.works)
		}
	}
}

// keySearch is om, which tells whether an object needs a key.
type keySearch struct {
	storage.Store
	needed, down atomic.Bool
}

func (s *keySearch) NeedsEncryptionKey(context.Context, client.DataKey) (bool, error) {
	if s.down.Load() {
		return false, ozerr.Unavailable
	}
	return s.needed.Load(), nil
}

// A key is reported until it works again, or until om says that no object needs it.
func TestWhenAMissingKeyIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		om := new(keySearch)
		om.needed.Store(true)
		keys := withKeys(t, "main:A")
		k := New(keys, om, nil)
		for _, writer := range []MasterKeys{keys, withKeys(t, "lost:B")} {
			k.failed.add(wrapWith(t, writer, sse.NewDataKey(), Spec{Algorithm: "AES256"}).DataKey(), "")
		}
		go k.Watch(t.Context()) // synctest waits for its end
		expect := func(when string, want ...string) {
			time.Sleep(time.Minute) // of simulated time
			if got := k.MissingKeys(); !slices.Equal(got, want) {
				t.Errorf("%s: got the missing keys %q, want %q", when, got, want)
			}
		}
		expect("while an object needs the key", "lost")
		if got, want := fmt.Sprint(k.WhyMissing("lost")), "[no key has this id]"; got != want {
			t.Errorf("got the reasons %s, want %s", got, want)
		}
		om.down.Store(true)
		om.needed.Store(false)
		expect("while om fails", "lost")
		om.down.Store(false)
		expect("when no object needs the key")
	})
}

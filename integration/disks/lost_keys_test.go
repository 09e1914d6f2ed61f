package disks

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
)

// keyFaults are the things that happen to a file with keys.
var keyFaults = map[string]func(path string, content []byte) error{
	"removed": func(path string, _ []byte) error { return os.Remove(path) },
	"emptied": func(path string, _ []byte) error { return os.WriteFile(path, nil, 0o600) },
	"zeroed": func(path string, content []byte) error {
		return os.WriteFile(path, make([]byte, len(content)), 0o600)
	},
	"cut": func(path string, content []byte) error { return os.WriteFile(path, content[:len(content)-20], 0o600) },
	// Only the master keys have a checksum, so the result may still be a well-formed key.
	"flipped": func(path string, content []byte) error {
		digit := &content[len(content)/2]
		if *digit == '0' {
			*digit = '1'
		} else {
			*digit = '0'
		}
		return os.WriteFile(path, content, 0o600)
	},
}

// keyLoss is one accident. Its paths begin with the name of a folder of the store.
type keyLoss struct {
	folders int
	faults  map[string]string // a name from keyFaults by path; or "lost", for whole folders and patterns
}

// keyLosses returns accidents that leave at least one good copy of each key.
func keyLosses() (losses []keyLoss) {
	for _, key := range []string{"admin.key", "om/secret.key", "sse.key"} {
		spare := filepath.Base(key) + ".copy"
		for fault := range keyFaults {
			losses = append(losses,
				keyLoss{1, map[string]string{"d1/" + key: fault}},
				keyLoss{1, map[string]string{"d1/" + spare: fault}},
				keyLoss{4, map[string]string{"d1/" + key: fault}},
				keyLoss{4, map[string]string{"d1/" + key: fault, "d2/" + key: fault, "d3/" + key: fault}})
			// Several disks have a spare only of the master keys.
			if key == "sse.key" {
				losses = append(losses,
					keyLoss{4, map[string]string{"d1/" + spare: fault, "d2/" + spare: fault}},
					keyLoss{4, map[string]string{"d1/" + key: fault, "d2/" + key: fault, "d3/" + key: fault, "d4/" + key: fault}})
			}
			if key != "om/secret.key" {
				losses = append(losses, keyLoss{1, map[string]string{"d1/om": "lost", "d1/" + key: fault}})
			}
		}
	}
	return append(losses,
		keyLoss{1, map[string]string{"d1/om": "lost"}},
		keyLoss{1, map[string]string{"d1/om/*": "lost"}},
		keyLoss{1, map[string]string{"d1/om/log": "lost", "d1/om/snapshot": "lost", "d1/om/table": "lost"}},
		keyLoss{4, map[string]string{"d1": "lost"}},
		keyLoss{4, map[string]string{"d1/om": "lost"}},
		keyLoss{4, map[string]string{"d1/om": "lost", "d2/om": "lost", "d3/om": "lost"}},
		keyLoss{4, map[string]string{"d2/om": "lost", "d3/om": "lost", "d4/om": "lost"}})
}

// TestAdviceLosesNoKey damages the key files of a secure store, and then does only what the store prints.
func TestAdviceLosesNoKey(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, loss := range keyLosses() {
		name := fmt.Sprint(loss.folders, strings.TrimPrefix(fmt.Sprint(loss.faults), "map"))
		t.Run(strings.ReplaceAll(name, "/", "_"), func(t *testing.T) {
			t.Parallel()
			o := newKeyOwner(t, loss.folders)
			for path, fault := range loss.faults {
				path = filepath.Join(o.dir, path)
				if fault == "lost" {
					o.eachMatch(path, os.RemoveAll)
					continue
				}
				content, err := os.ReadFile(path)
				check(t, err)
				check(t, keyFaults[fault](path, content))
			}

			o.recover()
			check(t, o.readAll())
			// A start that has destroyed something must not go unnoticed until the next one.
			check(t, o.store.Stop())
			o.store.Server.MustStart(t)
			check(t, o.readAll())
		})
	}
}

// keyOwner runs a secure store, in which the user app has a plain and an encrypted object.
type keyOwner struct {
	t       *testing.T
	dir     string
	folders int
	store   *harness.Store
	app     *s3raw.Client
}

// newKeyOwner returns a stopped store, whose automatic metadata backup has everything.
func newKeyOwner(t *testing.T, folders int) *keyOwner {
	dir, err := os.MkdirTemp("", "keys") // the name of the test has characters that the advice would quote
	check(t, err)
	t.Cleanup(func() { check(t, os.RemoveAll(dir)) })
	names := dir + "/d1"
	if folders > 1 {
		names = fmt.Sprintf("%s/d{1...%d}", dir, folders)
	}
	o := &keyOwner{t: t, dir: dir, folders: folders}
	o.store = harness.Start(t, harness.Options{Folders: names, Conf: map[string]string{
		"ozone.security.enabled": "true", "mini.datanode.om.backup.interval": "1s",
	}})
	// A restored store has its master key in its folders, and so has one that "ozone local run" has created.
	check(t, o.store.Stop())
	masterKey := sse.NewKeyFile()
	for i := range folders {
		check(t, os.WriteFile(fmt.Sprintf("%s/d%d/sse.key", dir, i+1), masterKey, 0o600))
	}
	o.store.Server.MustStart(t)

	admin := o.store.Admin(t, "-D", "ozone.admin.key.file="+dir+"/d1/admin.key")
	o.app = s3raw.New(o.store.Endpoint)
	o.app.Sign = s3raw.SignAs("app", harness.SecretOf(t, admin.Run("s3 getsecret -u app")))
	o.app.MustPut(t, "/bucket", nil)
	o.app.MustPut(t, "/bucket/plain", []byte("plain"))
	check(t, o.app.Do(t.Context(), http.MethodPut, "/bucket/encrypted", []byte("encrypted"),
		"X-Amz-Server-Side-Encryption", "AES256").Expect(http.StatusOK))

	own := t.TempDir()
	admin.Run("admin om backup " + own)
	_, everything, _, err := ombackup.Find(own)
	check(t, err)
	admin.Await("the automatic metadata backup has everything", func() bool {
		backups, _ := filepath.Glob(dir + "/d*/datanode-1/om-backup")
		complete := 0
		for _, backup := range backups {
			if _, header, _, err := ombackup.Find(backup); err == nil && header.Index >= everything.Index {
				complete++
			}
		}
		return complete >= min(folders, 3)
	})
	check(t, o.store.Stop())
	return o
}

func (o *keyOwner) readAll() error {
	for _, key := range []string{"plain", "encrypted"} {
		if resp := o.app.Do(o.t.Context(), http.MethodGet, "/bucket/"+key, nil); string(resp.Body) != key {
			return fmt.Errorf("GET %s: %s", key, resp)
		}
	}
	return nil
}

// recover starts the store, and follows its advice until the start succeeds.
func (o *keyOwner) recover() {
	server := o.store.Server
	for range 4 {
		check(o.t, server.Start())
		if server.WaitReady(o.t.Context()) == nil {
			return
		}
		server.Kill()
		lines := strings.Split(strings.TrimSpace(server.Log()), "\n")
		o.follow(lines[len(lines)-1])
	}
	o.t.Fatal("the advice does not lead to a running store")
}

// follow does what a message says. The owner has no copy of a key, and knows only the files that the message names. So
// advice for a key that is lost for good fails the test.
func (o *keyOwner) follow(message string) {
	o.t.Logf("following: %s", message)
	find := func(pattern string) []string { return regexp.MustCompile(pattern).FindStringSubmatch(message) }
	if m := find(`the spare (\S+) has the keys .* rename (\S+)( in each folder)?, if it exists`); m != nil {
		paths := []string{m[2]}
		if m[3] != "" {
			paths = nil
			for i := range o.folders {
				paths = append(paths, fmt.Sprintf("%s/d%d/%s", o.dir, i+1, m[2]))
			}
		}
		for _, path := range paths {
			_ = os.Rename(path, path+".damaged") // if it exists
		}
		o.copyKey(m[1], paths)
	} else if m := find(`^\w+ (.*) were removed, but not (\S+)\. .* Copy the file back`); m != nil {
		o.copyKey(m[2], strings.Fields(m[1]))
	} else if m := find(`the key in (.*) is not that of the last start, which is in (\S+)\. `); m != nil {
		o.copyKey(m[2], strings.Fields(m[1]))
	} else if m := find(`move aside what is left in (\S+), and run: ozone (admin om restore .*)`); m != nil {
		aside := o.t.TempDir()
		o.eachMatch(m[1]+"/*", func(path string) error { return os.Rename(path, aside+"/"+filepath.Base(path)) })
		o.store.Admin(o.t).Run(m[2])
	} else {
		o.t.Fatal("the owner does not know what to do")
	}
}

func (o *keyOwner) eachMatch(pattern string, change func(path string) error) {
	paths, err := filepath.Glob(pattern)
	check(o.t, err)
	for _, path := range paths {
		check(o.t, change(path))
	}
}

func (o *keyOwner) copyKey(from string, paths []string) {
	key, err := os.ReadFile(from)
	check(o.t, err)
	for _, path := range paths {
		check(o.t, os.MkdirAll(filepath.Dir(path), 0o750))
		check(o.t, os.WriteFile(path, key, 0o600))
	}
}

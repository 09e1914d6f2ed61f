package fleet

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

func TestRacks(t *testing.T) {
	path := filepath.Join(t.TempDir(), "topology")
	write := func(text string, age time.Duration) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		at := time.Now().Add(-age)
		if err := os.Chtimes(path, at, at); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := ReadRacks(path, zerolog.Nop()); err == nil {
		t.Error("a missing file is accepted")
	}
	write("# nodes\ndn1 /a\n\n10.0.0.2\t/b # by address\n", time.Hour)
	racks, err := ReadRacks(path, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	check := func(host, address, own, want string) {
		t.Helper()
		n := &commonpb.Node{Host: host, Address: address, Rack: own}
		racks.Locate(n)
		if n.Rack != want {
			t.Errorf("%s %s is in %q, want %q", host, address, n.Rack, want)
		}
	}
	check("dn1", "10.0.0.1:9859", "", "/a")
	check("dn1", "10.0.0.1:9859", "/own", "/own")
	check("dn2", "10.0.0.2:9859", "", "/b")
	check("dn3", "10.0.0.3:9859", "", "")
	write("dn1 /c", time.Minute)
	check("dn1", "10.0.0.1:9859", "", "/c")
	write("dn1", time.Second)
	check("dn1", "10.0.0.1:9859", "", "/c")
	if _, err := ReadRacks(path, zerolog.Nop()); err == nil || !strings.Contains(err.Error(), "line 1") {
		t.Errorf("a line without a rack: got %v, want an error with %q", err, "line 1")
	}
}

// A read can begin to work without a new modification time, for example after chmod.
func TestFailedReadOfRacksIsRepeated(t *testing.T) {
	path := filepath.Join(t.TempDir(), "topology")
	modified := time.Unix(1e9, 0)
	// Not even root can read a folder as a file.
	if err := errors.Join(os.Mkdir(path, 0o700), os.Chtimes(path, modified, modified)); err != nil {
		t.Fatal(err)
	}
	racks := &Racks{path: path, log: zerolog.Nop()}
	node := &commonpb.Node{Host: "dn1"}
	racks.Locate(node)

	err := errors.Join(os.Remove(path), os.WriteFile(path, []byte("dn1 /a"), 0o600), os.Chtimes(path, modified, modified))
	if err != nil {
		t.Fatal(err)
	}
	racks.Locate(node)
	if node.Rack != "/a" {
		t.Errorf("got the rack %q, want /a", node.Rack)
	}
}

func TestRacksAsEditorsSaveThem(t *testing.T) {
	path := filepath.Join(t.TempDir(), "topology")
	want := map[string]string{"dn1": "/zürich", "10.0.0.2": "/b"}
	for _, content := range testenv.AsSaved(t, "dn1 /zürich\n\n\uFEFF10.0.0.2\t/b # from another file") {
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := ReadRacks(path, zerolog.Nop()); err != nil || !maps.Equal(got.byHost, want) {
			t.Fatalf("%q: got %v and the error %v, want %v", content, got.byHost, err, want)
		}
	}
}

// An accepted table means the same when it is written again in the plainest form.
func FuzzParseRacks(f *testing.F) {
	for _, seed := range []string{"dn1 /a\r\n# x\n\n10.0.0.2\t/b # y", "dn1", "dn1 a", "\uFEFFa /b\rc /d", "a\x00 \x00/"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		racks, err := parseRacks(text)
		if err != nil {
			if !strings.HasPrefix(err.Error(), "line ") {
				t.Fatalf("got the error %v, want one that names a line", err)
			}
			return
		}
		plain := ""
		for host, rack := range racks {
			plain += host + " " + rack + "\n"
		}
		if again, err := parseRacks(plain); err != nil || !maps.Equal(again, racks) {
			t.Fatalf("%q: got %v and the error %v, want %v", plain, again, err, racks)
		}
	})
}

package datafolder

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestSpellingsAreUnderstood(t *testing.T) {
	for want, texts := range map[string][]string{
		"/mnt/disk1": {"/mnt/disk1", "[DISK]/mnt/disk1", "[ssd] /mnt/disk1", "[ARCHIVE]file:///mnt/disk1",
			"file:/mnt/disk1", "file://localhost/mnt/disk1", "/mnt/disk{1...1}", " /mnt/disk1\r", "\uFEFF/mnt/disk1"},
		"/d09/1|/d09/2|/d10/1|/d10/2":     {"/d{09...10}/{1...2}", "[DISK]file:///d{09...10}/{1...2}"},
		"/a|/b|/c":                        {"file:///a file:///b file:///c"},
		"/mnt/{a} b":                      {"file:///mnt/%7Ba%7D%20b"},
		"http://[::1]/d1|http://[::1]/d2": {"http://[::1]/d{1...2}"},
	} {
		for _, text := range texts {
			if dirs, err := Parse(text); strings.Join(dirs, "|") != want {
				t.Errorf("%q: got %q and the error %v, want %q", text, dirs, err, want)
			}
		}
	}
	for _, text := range []string{".", "data", "../data", "/My Files/Smith, John", "/mnt/share$/a~b", "/srv/100%",
		"/Disk #1/#recycle", "/Photos [2020-2024]/$data", "/Volumes/Bob's disk [old]/日本", "/mnt/pci-0000:00:1f.2/data"} {
		if dir, err := ParseOne(text); dir != text {
			t.Errorf("%q: got %q and the error %v, want it unchanged", text, dir, err)
		}
	}
}

func TestMisspellingsAreRefusedWithTheRightOne(t *testing.T) {
	for advice, texts := range map[string][]string{
		"{1...4}": {"/d{1..4}", "/d{1,2}", "/d{a...d}", "/d{1…4}", "/d{1....4}", "/d{1...4", "/d{1 ... 4}", "/d[1-4]", "/d*",
			"file:///d{1..4}", "/d{1...2}/{1..4}", "/d1,/d2", "/d1 /d2", "/d1:/d2",
			"/d1,", "d1,d2", "./d1 ./d2", "/d[12]", "/d?", "/d1...2", "/d(1...2)"},
		"whole path": {"~/data", "~bob", "${hadoop.tmp.dir}/hdds", "$HOME/data", "/a/$USER", "$(pwd)", `%APPDATA%\x`,
			"/data-$HOSTNAME", "/%USERNAME%/x", "`pwd`/x", "{{ dir }}"},
		"without quotes":      {`"/data"`, "'/data'", "“/data”", "„/data“"},
		"without a comment":   {"#", "/data # disk", "/data --address :9000"},
		"is file:///%7Bid%7D": {"/{id}"},
		"[DISK]":              {"[NVME]/data", "[]/data"},
		"file:///":            {"file://mnt/disk1", "file:data", "file:///a#b", "file:///100%", "hdfs://host/data"},
		"this system":         {`C:\data`, `.\data`, "D:/data", "D:data", `/my\ data`},
		"invisible":           {"/da\nta", "/da\u200bta"},
		"empty":               {"[DISK]", " "},
		"must ascend":         {"/d{4...2}", "/d{1...200}"},
		"limit of 10000":      {"/{1...99}/{1...99}/{1...99}/{1...99}/{1...99}"},
		"one folder of this":  {"/d{1...2}", "http://node/data"},
	} {
		for _, text := range texts {
			if dir, err := ParseOne(text); !strings.Contains(fmt.Sprint(err), advice) {
				t.Errorf("%q: got %q and the error %v, want one with %q", text, dir, err, advice)
			}
		}
	}
}

func create(t *testing.T, file string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(file), 0o750); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestNoSpellingStartsBesideAStoreWithALiteralName(t *testing.T) {
	for literal, corrections := range map[string][]string{
		"TOP/disk{1..4}":      {"TOP/disk{1...4}", "TOP/disk1 TOP/disk2", "TOP/disk1"},
		"TOP/disk{1..4}/data": {"TOP/disk{1...4}/data"},
		"TOP/d{1...2}":        {"TOP/d1 TOP/d2"}, // a setting has had no ranges
		"[DISK]TOP/disk1":     {"TOP/disk1", "file://TOP/disk1"},
		"file://TOP/disk1":    {"TOP/disk1"},
		"~/hdds":              {"TOP/home/hdds"},
		"${tmp.dir}/hdds":     {"TOP/hdds"},
		`"TOP/data`:           {"TOP/data"},
		"'TOP/data'":          {"TOP/data"},
		"TOP/data\r":          {"TOP/data"},
		"TOP/data ":           {"TOP/data"},
		"\uFEFFTOP/data":      {"TOP/data"},
		`.\data`:              {"./data"},
		"TOP/m,TOP/other":     {"TOP/m"},
		"${DIR}":              {"TOP/data"},
		"TOP/a,TOP/b":         {"TOP/a TOP/b"},
	} {
		top := t.TempDir()
		t.Chdir(t.TempDir())
		literal = strings.ReplaceAll(literal, "TOP", top)
		create(t, literal+"/om/om.id")
		want, _ := filepath.Abs(literal)
		for _, command := range append(corrections, literal) {
			args := strings.Fields(strings.ReplaceAll(command, "TOP", top))
			if command == literal {
				args = []string{literal}
			}
			dirs, err := ParseForStore(args...)
			step := regexp.MustCompile(`write (file:\S+) instead`).FindStringSubmatch(fmt.Sprint(err))
			if step == nil {
				t.Fatalf("%q beside %q: got %q and the error %v, want a refusal with a step", args, literal, dirs, err)
			}
			if dirs, err := ParseForStore(step[1]); !slices.Equal(dirs, []string{want}) {
				t.Errorf("%s: got %q and the error %v, want %q", step[1], dirs, err, want)
			}
		}
	}
}

func TestAMisspeltStoreDoesNotStopAnother(t *testing.T) {
	t.Chdir(t.TempDir())
	create(t, "disk{1..4}/om/om.id")
	create(t, "disk2/label")
	create(t, "disk9/new")
	create(t, "notes{1..4}/text")
	create(t, "file:/mother/om.id")
	create(t, "other copy/om/om.id")
	for _, text := range []string{"disk{1...4}", "disk9", "other", "notes{1...4}"} {
		if _, err := ParseForStore(text); err != nil {
			t.Errorf("%s: got the error %v, want none", text, err)
		}
	}
}

func TestDatanodeDoesNotStartWithoutAMisspeltDisk(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, dir := range []string{"a", "[SSD]b"} {
		create(t, dir+"/datanode.id")
		if err := os.WriteFile(dir+"/datanode.id", []byte("id"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if dirs, err := ParseForStore("a", "b"); !strings.Contains(fmt.Sprint(err), urls([]string{"a", "[SSD]b"})) {
		t.Errorf("got %q and the error %v, want a refusal with a step", dirs, err)
	}
	create(t, "b/datanode.id") // the operator has copied the disk
	if _, err := ParseForStore("a", "b"); err != nil {
		t.Errorf("got the error %v, want none", err)
	}
}

// The data under the literal name are those that the same setting has used until now.
func TestNoSpellingSwitchesToAnotherStore(t *testing.T) {
	t.Chdir(t.TempDir())
	create(t, "d1/datanode.id")
	for _, text := range []string{"d{1...2}", "[DISK]d1"} {
		create(t, text+"/datanode.id")
		if dirs, err := ParseForStore(text); !strings.Contains(fmt.Sprint(err), "data were stored there") {
			t.Errorf("%s: got %q and the error %v, want a refusal", text, dirs, err)
		}
	}
}

// What Parse accepts has no range left, and every path can be named by the URL that the errors give.
func FuzzParse(f *testing.F) {
	for _, text := range []string{"/d{1...4}", "[DISK]file:///a%20b", "~/x", "/a{1..2},/b", "a+b%", "file:"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		dirs, _ := Parse(text)
		if len(dirs) > maxFolders || slices.Contains(dirs, "") {
			t.Errorf("%q: got %d folders: %.100q", text, len(dirs), dirs)
		}
		want, _ := filepath.Abs(text)
		if got, err := ParseOne(fileURL(text)); got != want {
			t.Errorf("%s: got %q and the error %v, want %q", fileURL(text), got, err, want)
		}
	})
}

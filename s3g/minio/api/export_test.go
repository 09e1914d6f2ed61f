package api

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// zipOf zips pairs of a name and a content.
func zipOf(t testing.TB, pairs ...string) []byte {
	t.Helper()
	var documents []Document
	for pair := range slices.Chunk(pairs, 2) {
		documents = append(documents, Document{pair[0], []byte(pair[1])})
	}
	zipped, err := Zip(documents)
	if err != nil {
		t.Fatal(err)
	}
	return zipped
}

func TestExportThatWasEditedAndZippedAgain(t *testing.T) {
	random := testenv.Rand(t)
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	exports := []map[string]string{
		{"iam-assets/users.json": `{"zoë":{"secretKey":"日本語の秘密"}}`, "iam-assets/stsgroup_mappings.json": "{}"},
		{"photos/tagging.xml": "<Tagging>é</Tagging>", "iam-assets/quota.json": "{}", "logs/replication.xml": "<a/>"},
	}
	for i := range 200 {
		want := exports[i%2]
		outer := pick("", "./", "export/", "Downloads/export (1)/")
		separator := pick("/", `\`)
		var pairs []string
		for _, name := range slices.Sorted(maps.Keys(want)) {
			saved := testenv.AsSaved(t, want[name])
			way := pick(slices.Sorted(maps.Keys(saved))...)
			pairs = append(pairs, strings.ReplaceAll(outer+name, "/", separator), string(saved[way]))
		}
		stray := pick(outer+".DS_Store", "__MACOSX/"+outer+"photos/._tagging.xml", outer+"photos/Thumbs.db",
			"desktop.ini", outer+"iam-assets/.users.json.swp")
		pairs = append(pairs, stray, "\x00\xff", outer+"photos/", "")

		got, err := ReadExport(zipOf(t, pairs...))
		isSame := func(got []byte, want string) bool { return string(bytes.TrimSpace(got)) == want }
		if err != nil || !maps.EqualFunc(got.Files, want, isSame) {
			t.Fatalf("%q: got %q and the error %v, want %q", pairs, got.Files, err, want)
		}
		if wantUsers := i%2 == 0; got.HasUsers != wantUsers {
			t.Fatalf("%q: HasUsers: got %t, want %t", pairs, got.HasUsers, wantUsers)
		}
	}
}

func TestExportObeysTheDeclarationOfItsXML(t *testing.T) {
	got, err := ReadExport(zipOf(t, "photos/tagging.xml", `<?xml version="1.0" encoding="latin1"?>`+"<a>\xe9</a>"))
	if want := `<?xml version="1.0" encoding="UTF-8"?><a>é</a>`; string(got.Files["photos/tagging.xml"]) != want {
		t.Errorf("got %q and the error %v, want %q", got.Files, err, want)
	}
}

func TestEditBesideTheOwnFileIsNotIgnored(t *testing.T) {
	export := NewIAM()
	export.Own = NewIAM()
	for _, part := range []*IAM{export, export.Own} {
		part.Users["alice"] = User{SecretKey: "old-secret", Status: Enabled}
		part.Policies["p"] = []byte(`{ "Statement": "<a>" }`)
		part.Keys["k"] = Key{Parent: "alice", Claims: map[string]any{"exp": 1800000000}, Expiration: time.Now()}
	}
	zipped, err := export.Zip()
	if err != nil {
		t.Fatal(err)
	}
	for edited, want := range map[string]string{"": "old-secret", ownFile: "new-secret", iamFolder + "users.json": ""} {
		files, err := Unzip(zipped)
		if err != nil {
			t.Fatal(err)
		}
		var pairs []string
		for name, text := range files {
			if name == edited {
				text = bytes.ReplaceAll(text, []byte("old-"), []byte("new-"))
			}
			pairs = append(pairs, name, strings.ReplaceAll(string(text), "{", "{\r\n  "))
		}
		got, err := ReadIAM(zipOf(t, pairs...))
		if want == "" {
			if !strings.Contains(fmt.Sprint(err), "make the changes in that file") {
				t.Errorf("an edit of %s: got the error %v, want one with advice", edited, err)
			}
		} else if err != nil || got.Users["alice"].SecretKey != want {
			t.Errorf("an edit of %q: got %+v and the error %v, want the secret %s", edited, got, err, want)
		}
	}
}

func TestArchivesThatAreRefused(t *testing.T) {
	const users = "iam-assets/users.json"
	for _, row := range []struct {
		want  string
		pairs []string
	}{
		{"has no users and no settings", nil},
		{"has no users and no settings", []string{"export/", "", "export/.DS_Store", "x"}},
		{`"policy.json" is not a file of an export`, []string{"policy.json", "{}"}},
		{`"export/users.json" is not a file of an export`, []string{"export/users.json", "{}"}},
		{`"b/policy.json.txt" is not a file of an export`, []string{"b/quota.json", "{}", "b/policy.json.txt", "{}"}},
		{"different exports", []string{users, "{}", "b/quota.json", "{}"}},
		{"different exports", []string{"old/a/quota.json", "{}", "new/b/quota.json", "{}"}},
		{"different exports", []string{users, "{}", "./" + users, "{}"}},
		{"twice", []string{users, "{}", users, "{}"}},
		{"is not UTF-8", []string{users, "{\"zo\xeb\":{}}"}},
		{"is not UTF-8", []string{users, "{\x00}\x00"}},
		{`no "secretKey": json: unknown field "secret_key"`, []string{users, `{"ann":{"secret_key":"password"}}`}},
		{"mc admin cluster bucket import", []string{"b/quota.json", "{}"}},
	} {
		if _, err := ReadIAM(zipOf(t, row.pairs...)); err == nil || !strings.Contains(err.Error(), row.want) {
			t.Errorf("%q: got the error %v, want %q", row.pairs, err, row.want)
		}
	}
}

func TestLimitOfAnUnpackedExport(t *testing.T) {
	testenv.Medium(t)
	half := strings.Repeat(" ", MaxUnzipped/2)
	if _, err := ReadExport(zipOf(t, "a/quota.json", half, "b/quota.json", half)); err != nil {
		t.Errorf("at the limit: got the error %v, want none", err)
	}
	_, err := ReadExport(zipOf(t, "a/quota.json", half, "b/quota.json", half+" "))
	if want := "limit of 64 MiB"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("above the limit: got the error %v, want %q", err, want)
	}
}

// An accepted archive has something to import, and reads the same when it is zipped again.
func FuzzReadExport(f *testing.F) {
	f.Add("iam-assets/users.json", "{}", `export\iam-assets\groups.json`, "\xff\xfe{\x00}\x00")
	f.Add("x/a/policy.json", "{}", "x/../x/b/quota.json", "\uFEFF{}")
	f.Add("__MACOSX/._a", "", "a/", "")
	f.Fuzz(func(t *testing.T, first, firstText, second, secondText string) {
		zipped, err := Zip([]Document{{first, []byte(firstText)}, {second, []byte(secondText)}})
		if err != nil {
			t.Skip("a folder cannot have content")
		}
		export, err := ReadExport(zipped)
		if err != nil {
			return
		}
		var pairs []string
		for name, text := range export.Files {
			if strings.Count(name, "/") != 1 || !utf8.Valid(text) {
				t.Fatalf("got the file %q with %q, want FOLDER/FILE in UTF-8", name, text)
			}
			pairs = append(pairs, name, "\uFEFF"+string(text))
		}
		again, err := ReadExport(zipOf(t, pairs...))
		if err != nil || !maps.EqualFunc(again.Files, export.Files, bytes.Equal) {
			t.Fatalf("got %q and the error %v, want %q", again.Files, err, export.Files)
		}
	})
}

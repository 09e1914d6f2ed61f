package mc

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// deletions are commands with what MinIO's mc deletes. A, B and V are buckets; V has two versions of each key. A
// third column is what ours deletes, where it does not take the name of a folder or an object for a prefix.
var deletions = [][]string{
	{"rm A/dir", ""},
	{"rm A/dirx", "A/dirx"},
	{"rm --force A/dir/", ""},
	{"rm -r A/dir/", ""},
	{"rm -r --force A/dir", "A/dir/a A/dir/sub/b A/dir2/a A/dirx", ""},
	{"rm -r --force A/dir2", "A/dir2/a"},
	{"rm -r --force A/dir/", "A/dir/a A/dir/sub/b"},
	{"rm -r --force A/di", "A/dir/a A/dir/sub/b A/dir2/a A/dirx"},
	{"rm -r --force A/dirx", "A/dirx"},
	{"rm -r --force A", "A/a A/a.tmp A/dir/a A/dir/sub/b A/dir2/a A/dirx"},
	{"rm -r --force --dry-run A", ""},
	{"rm -r --force --older-than 1d A", ""},
	{"rm -r --force --newer-than 1d A/dir2/", "A/dir2/a"},
	{"rm -r --force --incomplete A", ""},
	{"rm -r --force s", ""},
	{"rm V/a", ""},
	{"rm --versions V/a", ""},
	{"rm --versions --force V/a", "V/a V/a"},
	{"rm -r --force --versions V/dir", "V/dir/a V/dir/a V/dir2/a V/dir2/a", ""},
	{"rm -r --force --versions V/dir2", "V/dir2/a V/dir2/a"},
	{"rm -r --force --versions --non-current V/dir/", "V/dir/a"},
	{"rb A", ""},
	{"rb --force A/dir", "A/dir/a A/dir/sub/b A/dir2/a A/dirx", ""},
	{"rb --force B", "B B/a B/dir/extra B/dir2/extra B/extra B/extra.tmp"},
	{"rb --force s", ""},
	{"mv A/a B/", "A/a"},
	{"mv A/dir B/", ""},
	{"mv A/a A/a", ""},
	{"mv -r A/dir B/", "A/dir/a A/dir/sub/b A/dir2/a A/dirx", "A/dir/a A/dir/sub/b"},
	{"mv -r A/dir/ B/new/", "A/dir/a A/dir/sub/b"},
	{"mv -r A/a B/", "A/a A/a.tmp", "A/a"},
	{"mirror A B", ""},
	{"mirror --remove A B", "B/dir/extra B/dir2/extra B/extra B/extra.tmp"},
	{"mirror --remove --dry-run A B", ""},
	{"mirror --remove A/dir B/dir", "B/dir/extra"},
	{"mirror --remove --exclude *.tmp A B", "B/dir/extra B/dir2/extra B/extra"},
	{"mirror --remove --older-than 1d A B", "B/dir/extra B/dir2/extra B/extra B/extra.tmp"},
	{"mirror --remove A/missing B", ""},
}

// Our mc deletes what MinIO's deletes, and never more. If that is installed, it confirms the table.
func TestDeletions(t *testing.T) {
	testenv.Medium(t)
	endpoint := ozonetest.Start(t).Endpoint()
	store, err := minio.New(strings.TrimPrefix(endpoint, "http://"), &minio.Options{Creds: credentials.NewStaticV4("user", "password", "")})
	if err != nil {
		t.Fatal(err)
	}
	c := newClient(t)
	c.vars["MC_HOST_s"] = strings.Replace(endpoint, "://", "://user:password@", 1)
	programs := map[string]func(command string){"our mc": func(command string) { c.run("", command) }}
	if version, _ := exec.CommandContext(t.Context(), "mc", "--version").Output(); strings.Contains(string(version), "MinIO") {
		programs["MinIO's mc"] = func(command string) {
			cmd := exec.CommandContext(t.Context(), "mc", strings.Fields(command)...)
			cmd.Env = []string{"HOME=" + c.vars["HOME"], "PATH=" + os.Getenv("PATH"), "MC_HOST_s=" + c.vars["MC_HOST_s"]}
			_ = cmd.Run() // only the effect counts
		}
	}
	n := 0
	for name, run := range programs {
		for _, d := range deletions {
			n++
			buckets := map[string]string{}
			for letter := range fixture {
				if strings.Contains(d[0], letter) || (letter == "A" && strings.HasSuffix(d[0], " s")) {
					buckets[letter] = fmt.Sprint(strings.ToLower(letter), "-bucket-", n)
				}
			}
			before := fill(t, store, buckets)
			run(strings.NewReplacer("A", "s/"+buckets["A"], "B", "s/"+buckets["B"], "V", "s/"+buckets["V"]).Replace(d[0]))
			after := contents(t, store, buckets)
			var gone []string
			for id, path := range before {
				if after[id] == "" {
					gone = append(gone, path)
				}
			}
			want := d[1]
			if name == "our mc" {
				want = d[len(d)-1]
			}
			slices.Sort(gone)
			if strings.Join(gone, " ") != want {
				t.Errorf("%s %s deletes %q, want %q", name, d[0], gone, want)
			}
		}
	}
}

var fixture = map[string]string{"A": "a a.tmp dir/a dir/sub/b dir2/a dirx", "B": "a extra extra.tmp dir/extra dir2/extra", "V": "a a ab ab dir/a dir/a dir2/a dir2/a"}

func fill(t *testing.T, store *minio.Client, buckets map[string]string) map[string]string {
	t.Helper()
	for letter, bucket := range buckets {
		err := store.MakeBucket(t.Context(), bucket, minio.MakeBucketOptions{})
		if err == nil && letter == "V" {
			err = store.EnableVersioning(t.Context(), bucket)
		}
		for key := range strings.FieldsSeq(fixture[letter]) {
			if err == nil {
				_, err = store.PutObject(t.Context(), bucket, key, strings.NewReader("x"), 1, minio.PutObjectOptions{})
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return contents(t, store, buckets)
}

// contents returns the paths of the buckets and of their versions, by unique names.
func contents(t *testing.T, store *minio.Client, buckets map[string]string) map[string]string {
	all := map[string]string{}
	for letter, bucket := range buckets {
		if found, _ := store.BucketExists(t.Context(), bucket); !found {
			continue
		}
		all[letter] = letter
		for o := range store.ListObjectsIter(t.Context(), bucket, minio.ListObjectsOptions{Recursive: true, WithVersions: true}) {
			if o.Err != nil {
				t.Fatal(o.Err)
			}
			all[letter+o.Key+o.VersionID] = letter + "/" + o.Key
		}
	}
	return all
}

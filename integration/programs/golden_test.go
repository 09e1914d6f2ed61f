package programs

import (
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/table"
)

// TestGoldenData opens the folders and restores the backups of every release. TestWriteGoldenData has made them.
func TestGoldenData(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for release, unpacked := range unpackGoldenData(t) {
		stores, err := os.ReadDir(unpacked)
		check(t, err)
		for _, store := range stores {
			t.Run(release+"/"+store.Name(), func(t *testing.T) {
				layout, ok := goldenLayouts[store.Name()]
				if !ok {
					t.Fatal("goldenLayouts lacks this store")
				}
				s := newGoldenStore(t, filepath.Join(unpacked, store.Name()), layout)
				var recorded map[string]goldenResponse
				encoded, err := os.ReadFile(filepath.Join(s.dir, "responses.json"))
				check(t, errors.Join(err, json.Unmarshal(encoded, &recorded)))

				s.start(layout)
				s.wantResponses(recorded)
				s.send("PUT", "/later", "")
				s.send("PUT", "/later/new", goldenText(100_000))
				s.run.Kill()
				s.start(layout)
				s.wantResponses(recorded)
				s.finishWork(recorded)
				s.admin("admin check --read-data")
				check(t, s.run.Stop())

				s.ozone("backup", "restore", "./backup", "./restored")
				for _, folder := range []string{"restored", "trial"} { // the release itself has restored "trial"
					if _, err := os.Stat(filepath.Join(s.dir, folder)); err != nil && folder == "trial" {
						continue
					}
					s.start(goldenLayout{folders: folder},
						"mini.backup.to="+s.dir+"/backup", "mini.backup.password="+goldenPassword)
					s.wantResponses(recorded)
					s.run.Kill()
				}
			})
		}
	}
}

func (s *goldenStore) wantResponses(recorded map[string]goldenResponse) {
	s.Helper()
	for request, want := range recorded {
		if got := s.get(request); !reflect.DeepEqual(got, want) {
			s.Errorf("GET %s:\n got %s %v %.2000s\nwant %s %v %.2000s", request,
				got.Refusal, got.Header, got.Body, want.Refusal, want.Header, want.Body)
		}
	}
}

// finishWork completes what leaveWork has left, if the archive has it, and looks for the roles of writeIAM.
func (s *goldenStore) finishWork(recorded map[string]goldenResponse) {
	s.bringUpTargets("/")
	for request := range recorded {
		path, id, ok := strings.Cut(request, "?uploadId=")
		if !ok {
			continue
		}
		bucket := strings.TrimSuffix(path, "/unfinished")
		testenv.Eventually(s.T, "the event of "+bucket, func() bool {
			_, ok := s.events.Load(bucket + "/waits")
			return ok
		})
		testenv.Eventually(s.T, "the replica of "+bucket, func() bool {
			_, body, _ := s.s3.Get(bucket + "-replica/waits")
			return string(body) == "waits"
		})

		etag := regexp.MustCompile(`[0-9a-f]{32}`).FindString(strings.SplitN(recorded[request].Body, "<ETag>", 2)[1])
		_, err := s.s3.Complete(path, id, []string{etag})
		check(s.T, err)
		s.s3.MustGet(s.T, path, []byte("unfinished"))

		if !s.openMode {
			role := strings.TrimSuffix(bucket[1:], "-waiting")
			s.iam(url.Values{"Action": {"GetRole"}, "RoleName": {role}})
		}
	}
}

// tablesWithoutGoldenRows says why no archive has a row in these tables of om. A new table stands here until the
// archive of the next release exists.
var tablesWithoutGoldenRows = map[byte]string{
	'J': "lists damaged blocks until they are repaired, and a golden store must pass its check",
	'l': "lists lost blocks, and a golden store must pass its check",
	'f': "has rows only during the moments in which a fork is being copied",
}

// TestGoldenDataHasEveryTable looks at the checkpoints of the archives. Their logs only add to these.
func TestGoldenDataHasEveryTable(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	hasRows := map[byte]bool{}
	for _, unpacked := range unpackGoldenData(t) {
		markers, err := fs.Glob(os.DirFS(unpacked), "*/*/om/table/MARKER")
		check(t, err)
		ofSeparateServers, err := fs.Glob(os.DirFS(unpacked), "*/om*/table/MARKER")
		check(t, err)
		for _, marker := range slices.Concat(markers, ofSeparateServers) {
			db, err := table.Open(filepath.Join(unpacked, filepath.Dir(marker)), table.Options{})
			check(t, err)
			view := db.View()
			for key := range view.StoredRows(nil, nil) {
				hasRows[key[0]] = true
			}
			check(t, view.Err())
			view.Discard()
			check(t, db.Close())
		}
	}

	// The package comment has every table. Its declaration is read too, in case the comment lacks a new one.
	tables := map[byte]bool{}
	for _, file := range []string{"doc.go", "tables.go"} {
		source, err := os.ReadFile("../../om/table/" + file)
		check(t, err)
		for _, match := range regexp.MustCompile(`(?m)(?:^//\t|[({])'(.)'`).FindAllSubmatch(source, -1) {
			tables[match[1][0]] = true
		}
	}
	if len(tables) < 48 {
		t.Fatalf("tables: got %d, want at least 48", len(tables))
	}
	for _, letter := range slices.Sorted(maps.Keys(tables)) {
		switch reason, isException := tablesWithoutGoldenRows[letter]; {
		case hasRows[letter] && isException:
			t.Errorf("table %q has rows: remove its exception, which says that it %s", letter, reason)
		case !hasRows[letter] && !isException:
			t.Errorf("table %q has no row in any archive: fill it in TestWriteGoldenData, and name it in "+
				"tablesWithoutGoldenRows until the next release", letter)
		}
	}
}

// unpackGoldenData unpacks each archive, and returns the folders by the names of the releases.
func unpackGoldenData(t *testing.T) map[string]string {
	archives, err := filepath.Glob("testdata/golden/*.tar.gz")
	check(t, err)
	if len(archives) == 0 {
		t.Fatal("archives: got 0, want at least 1")
	}
	folders := map[string]string{}
	for _, archive := range archives {
		folder := t.TempDir()
		check(t, harness.RunProgram(t.Context(), "tar", "-xzf", archive, "-C", folder))
		folders[strings.TrimSuffix(filepath.Base(archive), ".tar.gz")] = folder
	}
	return folders
}

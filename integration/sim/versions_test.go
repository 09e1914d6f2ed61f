package sim

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// keyVersion is a version of a key, or a delete marker if its content is absent.
type keyVersion struct {
	id, content string
	date        time.Time
	locked      bool
}

// changeVersions writes, imports, hides and deletes the versions of one key. After each change the version with the
// newest date must be the current one.
func (s *storyteller) changeVersions() {
	path := s.newPath(lockedBucket)
	var versions []keyVersion // the oldest first
	current := absent
	for range 2 + s.rng.IntN(6) {
		var known bool
		if len(versions) > 0 && s.rng.IntN(3) == 0 {
			versions, known = s.deleteVersion(path, versions)
		} else {
			var v keyVersion
			v, known = s.addVersion(path)
			versions = append(versions, v)
			slices.SortStableFunc(versions, func(a, b keyVersion) int { return a.date.Compare(b.date) })
		}
		if !known {
			return
		}
		current = absent
		if len(versions) > 0 {
			current = versions[len(versions)-1].content
		}
		s.check(fact{path, current})
	}
	s.listVersions(path, versions)
	s.establish(path, current)
	for _, v := range versions {
		if v.content != absent {
			s.establish(path+"?versionId="+v.id, v.content)
		}
	}
}

var listedVersion = regexp.MustCompile(`<VersionId>([^<]+)<`)

// listVersions checks that a listing has exactly the versions of the newest key, the newest version first.
func (s *storyteller) listVersions(path string, versions []keyVersion) {
	r := s.send("GET", "/"+lockedBucket+"?versions&prefix="+strings.TrimPrefix(path, "/"+lockedBucket+"/"), nil, 0)
	var got, want []string
	for _, match := range listedVersion.FindAllSubmatch(r.body, -1) {
		got = append(got, string(match[1]))
	}
	for _, v := range slices.Backward(versions) {
		want = append(want, v.id)
	}
	if !r.failed() && !slices.Equal(got, want) {
		s.t.Errorf("VIOLATION: the versions of %s are listed with %d as %q instead of %q", path, r.status, got, want)
	}
}

// addVersion adds a delete marker, a version from another store with a date in the past, or a new version.
func (s *storyteller) addVersion(path string) (v keyVersion, known bool) {
	body := s.newBody()
	v = keyVersion{content: summary(body), date: time.Now()}
	var r response
	switch s.rng.IntN(6) {
	case 0:
		v.content, r = absent, s.change("DELETE", path, nil)
	case 1, 2:
		v.date = v.date.Add(-time.Hour - time.Duration(s.rng.Int64N(int64(1000*time.Hour))))
		v.id = fmt.Sprintf("%08x-0000-4000-8000-%012x", s.rng.Uint32(), s.rng.Uint32())
		return v, s.change("PUT", path+"?versionId="+v.id, body, api.ReplicationHeader, "true",
			api.SourceDateHeader, v.date.UTC().Format(time.RFC3339Nano)).ok()
	case 3:
		v.locked, r = true, s.putLocked(path, body)
	default:
		r = s.change("PUT", path, body)
	}
	v.id = r.header.Get("X-Amz-Version-Id")
	return v, r.ok()
}

// putLocked writes a version with a legal hold, or with a retention that outlasts the episode.
func (s *storyteller) putLocked(path string, body []byte) response {
	lock := []string{"X-Amz-Object-Lock-Legal-Hold", "ON"}
	if n := s.rng.IntN(3); n < 2 {
		lock = []string{"X-Amz-Object-Lock-Mode", []string{"COMPLIANCE", "GOVERNANCE"}[n],
			"X-Amz-Object-Lock-Retain-Until-Date", time.Now().Add(48 * time.Hour).UTC().Format(time.RFC3339)}
	}
	return s.change("PUT", path, body, append(lock, "Content-MD5", base64MD5(string(body)))...)
}

// deleteVersion tries to delete one of the versions, and returns those that are left.
func (s *storyteller) deleteVersion(path string, versions []keyVersion) (left []keyVersion, known bool) {
	i := s.rng.IntN(len(versions))
	path += "?versionId=" + versions[i].id
	if versions[i].locked {
		if r := s.send("DELETE", path, nil, 0); r.status != http.StatusForbidden && !r.failed() {
			s.t.Errorf("VIOLATION: DELETE of the locked version %s is answered with %d", path, r.status)
		}
		return versions, true
	}
	if !s.change("DELETE", path, nil).ok() {
		return nil, false
	}
	s.establish(path, absent)
	return slices.Delete(versions, i, i+1), true
}

// outliveLifecycle leaves a locked version and a current one to a lifecycle rule, which may delete neither.
func (s *storyteller) outliveLifecycle() {
	path, locked, current := s.newPath(lockedBucket+"/expiring"), s.newBody(), s.newBody()
	r := s.putLocked(path, locked)
	if !r.ok() {
		return
	}
	s.establish(path+"?versionId="+r.header.Get("X-Amz-Version-Id"), summary(locked))
	if s.change("PUT", path, s.newBody()).ok() && s.change("PUT", path, current).ok() {
		s.establish(path, summary(current))
	}
}

package state

import (
	"fmt"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func changeIAM(version uint64, documents ...*ompb.IAMDocument) *ompb.Request {
	return &ompb.Request{Op: &ompb.Request_ChangeIam{ChangeIam: &ompb.ChangeIAM{IfVersion: version, Documents: documents}}}
}

func iamUser(name string, keys ...*ompb.AccessKey) *ompb.IAMDocument {
	return &ompb.IAMDocument{Name: "user/" + name, Content: []byte("{}"), Keys: keys}
}

func (m *machine) iam(after uint64) *ompb.IAMState {
	return m.must(&ompb.Request{Op: &ompb.Request_GetIam{GetIam: &ompb.GetIAM{After: after}}}).GetIam()
}

func (m *machine) accessKey(id string) AccessKey {
	tx, end := m.view()
	defer end()
	return FindAccessKey(tx, id, false)
}

func iamNames(s *ompb.IAMState) string {
	var list []string
	for _, d := range s.Documents {
		list = append(list, d.Name)
	}
	for _, d := range s.Deleted {
		list = append(list, "-"+d)
	}
	return strings.Join(list, " ")
}

func TestIAMDocuments(t *testing.T) {
	m := testMachine(t)
	key := &ompb.AccessKey{Id: "AKIA1", SealedSecret: []byte("sealed")}
	v1 := m.must(changeIAM(0, iamUser("alice", key), &ompb.IAMDocument{Name: "group/staff", Content: []byte("{}")})).GetIam().Version
	m.wants(changeIAM(0, iamUser("bob")), ozerr.PreconditionFailed)
	m.must(findUser(&ompb.FindUser{Name: "alice"})) // the document has created the user
	stored := m.accessKey("AKIA1")
	wantEqual(t, "user of the key", stored.User, "alice")
	wantEqual(t, "secret of the key", string(stored.Sealed), "sealed")
	wantEqual(t, "version of the key", stored.Version, v1)
	all := m.iam(0)
	if got, want := iamNames(all), "group/staff user/alice"; got != want {
		t.Fatalf("documents %q, want %q", got, want)
	}
	wantEqual(t, "the list is complete", all.Complete, true)
	wantEqual(t, "version of the list", all.Version, v1)
	if secret := all.Documents[1].Keys[0].SealedSecret; secret != nil {
		t.Errorf("the list reveals the secret %q", secret)
	}
	same := m.iam(v1)
	if got := iamNames(same); got != "" {
		t.Errorf("without a change: documents: got %q, want none", got)
	}
	if same.Complete {
		t.Error("without a change: complete: got true, want false")
	}

	// A key keeps its secret, also when its user is renamed; an inactive one has none.
	v2 := m.must(changeIAM(v1, &ompb.IAMDocument{Name: "user/alice"}, iamUser("carol", &ompb.AccessKey{Id: "AKIA1"}))).GetIam().Version
	if k := m.accessKey("AKIA1"); k.User != "carol" {
		t.Errorf("after the rename: user of the key: got %q, want %q", k.User, "carol")
	} else if string(k.Sealed) != "sealed" {
		t.Errorf("after the rename: secret of the key: got %q, want %q", string(k.Sealed), "sealed")
	}
	m.wants(findUser(&ompb.FindUser{Name: "alice"}), ozerr.UserNotFound)
	if got := m.iam(v1); iamNames(got) != "user/carol -user/alice" {
		t.Errorf("changes: got the documents %q, want user/carol -user/alice", iamNames(got))
	} else if got.Complete {
		t.Error("changes: complete: got true, want false")
	}
	v3 := m.must(changeIAM(v2, iamUser("carol", &ompb.AccessKey{Id: "AKIA1", Inactive: true}))).GetIam().Version
	if k := m.accessKey("AKIA1"); k.Sealed != nil {
		t.Errorf("inactive, but %v", k)
	}

	// Ids of keys are unique among keys and users.
	m.must(setUser(&ompb.SetUser{Name: "dave"}))
	m.wants(changeIAM(v3, iamUser("erin", &ompb.AccessKey{Id: "AKIA1"})), ozerr.UserAlreadyExists)
	m.wants(changeIAM(v3, iamUser("erin", &ompb.AccessKey{Id: "dave"})), ozerr.UserAlreadyExists)
	m.wants(changeIAM(v3, iamUser("erin", &ompb.AccessKey{Id: "K"}, &ompb.AccessKey{Id: "K"})), ozerr.UserAlreadyExists)
	m.wants(setUser(&ompb.SetUser{Name: "AKIA1"}), ozerr.UserAlreadyExists)

	// Deleting the user with the command deletes the document and the keys.
	m.must(deleteUser("carol"))
	if got := m.iam(v3); iamNames(got) != "-user/carol" {
		t.Errorf("after the deletion: got the documents %q, want -user/carol", iamNames(got))
	} else if actual := m.accessKey("AKIA1").User; actual != "" {
		t.Errorf("after the deletion: user of the key: got %q, want none", actual)
	}
	for _, bad := range []*ompb.IAMDocument{
		{Name: "user", Content: []byte("{}")}, {Name: "user/a b", Content: []byte("{}")}, {Name: "role/\x00", Content: []byte("{}")},
		{Name: "role/r", Content: make([]byte, maxIAMContent+1)}, {Name: "role/r", Content: []byte("{}"), Keys: []*ompb.AccessKey{{Id: "K"}}},
	} {
		m.wants(changeIAM(m.iam(0).Version, bad), ozerr.InvalidArgument)
	}
}

// A gateway that has missed more deletions than are remembered gets all documents.
func TestIAMDeletionsAreForgotten(t *testing.T) {
	m := testMachine(t)
	version := m.must(changeIAM(0, iamUser("alice"))).GetIam().Version
	first := version
	for i := range maxIAMDeletions + 1 {
		name := fmt.Sprint("role/", i)
		version = m.must(changeIAM(version, &ompb.IAMDocument{Name: name, Content: []byte("{}")})).GetIam().Version
		version = m.must(changeIAM(version, &ompb.IAMDocument{Name: name})).GetIam().Version
	}
	if got := m.iam(first); !got.Complete {
		t.Error("changes since the first: complete: got false, want true")
	} else if actual := iamNames(got); actual != "user/alice" {
		t.Errorf("changes since the first: documents: got %q, want %q", actual, "user/alice")
	}
	if got := m.iam(first + 1); !got.Complete {
		t.Errorf("since before the forgotten deletion: %v", got)
	}
	if got := m.iam(version + 1); !got.Complete { // a version of a state that was lost
		t.Errorf("since the future: %v", got)
	}
}

func TestIAMPages(t *testing.T) {
	m := testMachine(t)
	var version uint64
	for i := range 12 {
		d := &ompb.IAMDocument{Name: fmt.Sprintf("role/%02d", i), Content: make([]byte, maxIAMContent)}
		version = m.must(changeIAM(version, d)).GetIam().Version
	}
	seen, from := 0, ""
	for {
		page := m.must(&ompb.Request{Op: &ompb.Request_GetIam{GetIam: &ompb.GetIAM{From: from}}}).GetIam()
		seen += len(page.Documents)
		if from = page.Next; from == "" {
			break
		}
	}
	if seen != 12 {
		t.Errorf("%d documents on all pages", seen)
	}
}

// A change of IAM that a user has begun must fail once the user is deleted, even if the user has no document.
func TestDeletingAUserRaisesTheIAMVersion(t *testing.T) {
	m := testMachine(t)
	m.must(setUser(&ompb.SetUser{Name: "alice", Create: true}))
	before := m.iam(0).Version
	m.must(ompb.New(&ompb.DeleteUser{Name: "alice"}))
	if m.iam(0).Version == before {
		t.Error("deleting the user has not raised the version of IAM")
	}
}

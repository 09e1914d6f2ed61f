package daemon

import (
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"
)

func TestExplainPermissionOfNewFolder(t *testing.T) {
	mount := t.TempDir()
	got := ExplainPermission(&fs.PathError{Op: "mkdir", Path: mount + "/metadata/om", Err: fs.ErrPermission}).Error()
	if !strings.Contains(got, mount+" has mode") {
		t.Errorf("the explanation: got %q, want %q in it", got, mount+" has mode")
	}
	if want := fmt.Sprint("chown -R ", os.Geteuid()); !strings.Contains(got, want) {
		t.Errorf("the explanation: got %q, want %q in it", got, want)
	}
}

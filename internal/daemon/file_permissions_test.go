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
	if !strings.Contains(got, mount+" has mode") || !strings.Contains(got, fmt.Sprint("chown -R ", os.Geteuid())) {
		t.Error(got)
	}
}

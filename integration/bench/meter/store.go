package meter

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/mini-ozone/mini-ozone/integration/harness"
)

// StartStore runs a program whose name selects the kind of server: weed (SeaweedFS), or otherwise MinIO or a build of
// ozone, which get the same command line. Each has default settings and checks signatures. Relative folders are
// temporary. wrapper is a command that runs the program, such as "nice". MakeBucket waits until the store serves S3.
func StartStore(ctx context.Context, program, folders string, wrapper ...string) (*harness.Store, error) {
	s, err := NewStore(program, folders, wrapper...)
	if err != nil {
		return nil, err
	}
	if err := s.Start(ctx); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// NewStore is StartStore without the start, for a caller that adds settings.
func NewStore(program, folders string, wrapper ...string) (*harness.Store, error) {
	program, err := exec.LookPath(program)
	if err == nil {
		program, err = filepath.Abs(program)
	}
	if err != nil {
		return nil, err
	}
	isSeaweedFS := filepath.Base(program) == "weed"
	if isSeaweedFS && folders != Folders(1) {
		return nil, errors.New("SeaweedFS is measured with one temporary folder only")
	}
	s, err := harness.New(harness.Options{})
	if err != nil {
		return nil, err
	}
	if !filepath.IsAbs(folders) {
		folders = filepath.Join(s.Dir, folders)
	}
	p := s.Server
	p.Wrapper, p.Program, p.Env, p.ReadyText = wrapper, program, ServerEnv(), ""
	api, console := strings.TrimPrefix(s.Endpoint, "http://"), s.OMAddress // this command line leaves om's port unused
	p.Args = []string{"server", "--address", api, "--console-address", console, folders}
	if isSeaweedFS { // it keeps its default ports, because it has a dozen of them
		s.Endpoint = "http://127.0.0.1:8333"
		p.Env = []string{"AWS_ACCESS_KEY_ID=" + harness.RootUser, "AWS_SECRET_ACCESS_KEY=" + harness.RootPassword}
		p.Args = []string{"server", "-dir=" + s.Dir, "-ip=127.0.0.1", "-master.telemetry=false", "-s3"}
	}
	return s, nil
}

// Folders returns the argument of StartStore for a number of temporary folders.
func Folders(n int) string {
	if n == 1 {
		return "disk"
	}
	return fmt.Sprintf("disk{1...%d}", n)
}

// ServerEnv returns the environment variables for `minio server` and `ozone server`.
func ServerEnv() []string {
	return []string{"MINIO_ROOT_USER=" + harness.RootUser, "MINIO_ROOT_PASSWORD=" + harness.RootPassword,
		"MINIO_UPDATE=off",
		"MINIO_CI_CD=1", // allows several folders on the disk of the system
	}
}

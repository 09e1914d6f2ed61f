package bench

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"
)

// Server is a process that is measured.
type Server struct {
	URL string
	PID int
	cmd *exec.Cmd
	s3  *minio.Client
	dir string // to be removed at the end
}

// StartLocal runs a binary as `ozone local run` on a new directory in parent ("": where
// temporary files go), which Stop removes.
func StartLocal(ctx context.Context, binary, parent string) (*Server, error) {
	dir, err := os.MkdirTemp(parent, "bench-*")
	if err != nil {
		return nil, err
	}
	s, err := Start(ctx, binary, "local", "run", "--data-dir", dir, "--s3g-port", "0", "--om-port", "0")
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	s.dir = dir
	return s, nil
}

// foldersIn returns the argument for a number of folders in dir.
func foldersIn(dir string, n int) string {
	if n == 1 {
		return dir
	}
	return fmt.Sprintf("%s/disk{1...%d}", dir, n)
}

// Start runs a server until ctx ends. It returns when the server has printed its http:// address.
func Start(ctx context.Context, name string, args ...string) (*Server, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 20 * time.Second
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	s := &Server{PID: cmd.Process.Pid, cmd: cmd}
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		if i := strings.Index(lines.Text(), "http://"); i >= 0 {
			s.URL, _, _ = strings.Cut(lines.Text()[i:], " ")
			go func() {
				for lines.Scan() { // keep the pipe empty
				}
			}()
			return s, nil
		}
	}
	s.Stop()
	return nil, fmt.Errorf("%s ended without printing its address", name)
}

// Stop interrupts the server and waits for its end.
func (s *Server) Stop() {
	_ = s.cmd.Process.Signal(os.Interrupt)
	_ = s.cmd.Wait() // its result does not affect the measurement
	if s.dir != "" {
		_ = os.RemoveAll(s.dir)
	}
}

// ResidentMemory returns the memory of a process in bytes.
func ResidentMemory(pid int) (int64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return 0, err
	}
	pages, err := strconv.ParseInt(strings.Fields(string(text))[1], 10, 64)
	return pages * int64(os.Getpagesize()), err
}

// DiskUse returns the bytes that the files in a directory take on the disk, without their holes.
func DiskUse(dir string) (sum int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		if info, err := d.Info(); err == nil { // the server may have removed the file
			sum += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return nil
	})
	return sum, err
}

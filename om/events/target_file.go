package events

import (
	"context"
	"errors"
	"os"
	"path/filepath"
)

// file appends a line of JSON for each record to a file. It is opened anew each time,
// so it may be moved away (rotated) at any time.
type file struct{ path string }

func newFile(path string) (publisher, error) {
	if !filepath.IsAbs(path) {
		return nil, errors.New("the path of a file must be absolute")
	}
	return &file{path}, nil
}

func (f *file) publish(_ context.Context, messages []payload) error {
	var lines []byte
	for _, m := range messages {
		lines = append(append(lines, m.body...), '\n')
	}
	return f.append(lines)
}

// append adds lines to the file and syncs it. After a failure it tries to cut the file back to its old size, so that no
// partial line remains. That is not possible for a pipe or a device.
func (f *file) append(lines []byte) (err error) {
	out, err := os.OpenFile(f.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o640)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	info, err := out.Stat()
	if err != nil {
		return err
	}
	if _, err = out.Write(lines); err == nil {
		err = out.Sync()
	}
	if err != nil && info.Mode().IsRegular() {
		return errors.Join(err, out.Truncate(info.Size()))
	}
	return err
}

// Close does nothing, because the file is open only during publish.
func (*file) Close() {}

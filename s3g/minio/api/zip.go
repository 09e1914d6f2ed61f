package api

import (
	"archive/zip"
	"bytes"
	"fmt"
)

// MaxUnzipped is the largest total size of the files in an export, in bytes.
const MaxUnzipped = 64 << 20

// Document is a file in an export.
type Document struct {
	Name    string // folder/file
	Content []byte
}

func invalidFile(name string, err error) error {
	return fmt.Errorf("the file %.200s is not valid: %w", name, err)
}

// Unzip returns the files in a zip file by name. An import reads it with ReadExport.
func Unzip(zipped []byte) (map[string][]byte, error) {
	r, err := zip.NewReader(bytes.NewReader(zipped), int64(len(zipped)))
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{}
	left := int64(MaxUnzipped)
	for _, f := range r.File {
		if files[f.Name] != nil {
			return nil, fmt.Errorf("the archive has %.200q twice", f.Name)
		}
		content, err := unzip(f, left)
		if err != nil {
			return nil, invalidFile(f.Name, err)
		}
		files[f.Name] = content
		left -= int64(len(content))
	}
	return files, nil
}

func unzip(f *zip.File, limit int64) ([]byte, error) {
	r, err := f.Open()
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	if f.UncompressedSize64 > uint64(limit) {
		return nil, fmt.Errorf("the unpacked export is larger than the limit of %d MiB", MaxUnzipped>>20)
	}
	// Package zip refuses a file that is longer than it declares, so the buffer never grows.
	content := bytes.NewBuffer(make([]byte, 0, f.UncompressedSize64+bytes.MinRead))
	_, err = content.ReadFrom(r)
	return content.Bytes(), err
}

// Zip returns a zip file.
func Zip(documents []Document) ([]byte, error) {
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	for _, d := range documents {
		if err := d.AddTo(w); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}

// AddTo writes the document to a zip file.
func (d Document) AddTo(w *zip.Writer) error {
	f, err := w.Create(d.Name)
	if err != nil {
		return err
	}
	_, err = f.Write(d.Content)
	return err
}

// Package form parses browser uploads: the fields and the file of a POST form, and the policy
// that limits them.
package form

import (
	"bytes"
	"errors"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

const (
	// maxFields is AWS's limit on the total size of the names and values of the fields.
	maxFields = 20 << 10
	// maxPreface limits everything before the file, including boundaries and the headers of
	// parts. The start of the file may be read with it.
	maxPreface = 64 << 10

	// A parsed field or header takes about 100 bytes of memory however short its text is, and the sender is still a
	// stranger. So their numbers are limited too. On AWS, whose 20 KiB include the boundaries, no more fields fit.
	maxFieldCount = 256
	maxHeadLines  = 16 + prefaceStep // of one part; the last read can contain lines of the part's content
	prefaceStep   = 64               // bytes of one read
)

// Form is an upload form that has been read up to its file.
type Form struct {
	// File yields the bytes of the file. It returns io.EOF only at the boundary of the form. Like
	// AWS, it ignores what follows the file.
	File io.Reader

	values map[string]string // by lower-case name
	names  []string          // unchanged, in order
}

// Read reads the form of r up to its file. The Content-Type of r must be multipart/form-data.
func Read(r *http.Request) (*Form, error) {
	kind, params, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	switch {
	case kind != "multipart/form-data":
		return nil, s3err.PreconditionFailed.WithField("Condition",
			"Bucket POST must be of the enclosure-type multipart/form-data")
	case err != nil || params["boundary"] == "":
		return nil, s3err.MalformedPOSTRequest
	}
	f := &Form{values: map[string]string{}}
	body := &preface{r: r.Body, left: maxPreface}
	parts := multipart.NewReader(body, params["boundary"])
	size := 0 // of the names and values so far
	for {
		part, err := body.nextPart(parts)
		if err == io.EOF { // unwrapped at the end of the form, wrapped if it is truncated
			return nil, noFile()
		}
		if err != nil {
			return nil, malformed(err)
		}
		name, filename, err := disposition(part)
		if err != nil {
			return nil, err
		}
		if strings.EqualFold(name, "file") {
			body.inFile = true // the limits on the fields do not apply to the file
			f.File = part
			if err := f.expandFilename(baseName(filename), size); err != nil {
				return nil, err
			}
			return f, nil
		}
		size += len(name)
		// One byte beyond the limit shows that the fields are too large.
		value, err := io.ReadAll(io.LimitReader(part, int64(maxFields-size+1)))
		if err != nil {
			return nil, malformed(err)
		}
		size += len(value)
		if size > maxFields || len(f.names) == maxFieldCount {
			return nil, s3err.MaxPostPreDataLengthExceededError
		}
		if err := f.add(name, string(value)); err != nil {
			return nil, err
		}
	}
}

// preface limits how much of a form is read before its file.
type preface struct {
	r      io.Reader
	left   int
	inFile bool // the file has begun

	inHead    bool // the boundary and the headers of a part are being read
	headLines int
}

// nextPart reads the head of the next part from parts, which must read from p.
func (p *preface) nextPart(parts *multipart.Reader) (*multipart.Part, error) {
	p.inHead = true
	p.headLines = 0
	defer func() { p.inHead = false }()
	return parts.NextRawPart()
}

// Read enforces the limits on bytes and header lines until the file begins.
func (p *preface) Read(b []byte) (int, error) {
	if p.inFile {
		return p.r.Read(b)
	}
	if p.left == 0 || p.headLines > maxHeadLines {
		return 0, s3err.MaxPostPreDataLengthExceededError
	}
	// Short reads keep the multipart reader from buffering many headers before they are counted.
	n, err := p.r.Read(b[:min(len(b), p.left, prefaceStep)])
	p.left -= n
	if p.inHead {
		p.headLines += bytes.Count(b[:n], []byte("\n"))
	}
	return n, err
}

func noFile() error {
	return s3err.Argument("file", "0", "POST requires exactly one file upload per request.")
}

// malformed returns MalformedPOSTRequest, or err if it comes from the connection, such as a
// timeout.
func malformed(err error) error {
	if _, ok := errors.AsType[*s3err.Error](err); ok {
		return err
	}
	return s3err.MalformedPOSTRequest.Wrap(err)
}

// disposition returns the name of a field and the file name of a file.
func disposition(part *multipart.Part) (name, filename string, err error) {
	kind, params, err := mime.ParseMediaType(part.Header.Get("Content-Disposition"))
	isNamedField := kind == "form-data" && params["name"] != ""
	if err != nil || !isNamedField {
		return "", "", s3err.MalformedPOSTRequest
	}
	return params["name"], params["filename"], nil
}

// add stores a field. It refuses a second field with the same name: the policy could apply to one
// and the object get the other.
func (f *Form) add(name, value string) error {
	lower := strings.ToLower(name)
	if _, twice := f.values[lower]; twice {
		return s3err.Argument(name, value, "POST requires every field to be given once.")
	}
	f.values[lower] = value
	f.names = append(f.names, name)
	return nil
}

// baseName returns the part after the last slash or backslash, because some browsers send paths.
func baseName(path string) string {
	return path[strings.LastIndexAny(path, `/\`)+1:]
}

// expandFilename replaces ${filename} in the values of the form. size is the bytes of all fields before that. It fails
// if the fields would grow beyond maxFields bytes.
func (f *Form) expandFilename(filename string, size int) error {
	const variable = "${filename}"
	for _, value := range f.values {
		size += strings.Count(value, variable) * (len(filename) - len(variable))
	}
	if size > maxFields {
		return s3err.MaxPostPreDataLengthExceededError
	}
	for name, value := range f.values {
		f.values[name] = strings.ReplaceAll(value, variable, filename)
	}
	return nil
}

// Value returns the value of a field, "" if there is none. The case of the name does not matter.
func (f *Form) Value(name string) string { return f.values[strings.ToLower(name)] }

// Has reports whether the form has a field with that name.
func (f *Form) Has(name string) bool {
	_, ok := f.values[strings.ToLower(name)]
	return ok
}

// Names returns the names of the fields, unchanged and in order.
func (f *Form) Names() []string { return f.names }

// Package s3err defines the errors of S3, with AWS's codes, messages and HTTP statuses. Handlers
// return them, and package request converts them to XML. The variables in codes.go must not be changed:
// With and similar methods return copies.
package s3err

import (
	"fmt"
	"strings"
)

// Field is an extra element of an error document, such as BucketName or
// ArgumentName. Fields are written in the order they were added.
type Field struct{ Name, Value string }

// Error is one S3 error.
type Error struct {
	Code    string  // AWS's code, the text of <Code>
	Message string  // the text of <Message>
	Status  int     // HTTP status
	Fields  []Field // extra elements after <Message>
	Header  []Field // additional response headers
	Err     error   // the cause, for logs; never sent
}

// Error returns code and message, and the cause if there is one.
func (e *Error) Error() string {
	s := e.Code + ": " + e.Message
	if e.Err != nil {
		s += ": " + e.Err.Error()
	}
	return s
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Is makes errors.Is(err, s3err.NoSuchKey) true for every error with that code, with any message
// and fields.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Code == e.Code
}

// With returns a copy with another message.
func (e *Error) With(message string) *Error {
	c := e.clone()
	c.Message = message
	return c
}

// Withf is With with a format.
func (e *Error) Withf(format string, args ...any) *Error {
	return e.With(fmt.Sprintf(format, args...))
}

// WithLimit returns a copy whose message also names the limit that the request exceeds, such as "1000 parts".
func (e *Error) WithLimit(format string, args ...any) *Error {
	return e.Withf("%s. The limit is %s.", strings.TrimSuffix(e.Message, "."), fmt.Sprintf(format, args...))
}

// Size writes a limit in the largest unit that keeps it exact, such as "64 KiB".
func Size(bytes int64) string {
	units := []string{"bytes", "KiB", "MiB", "GiB", "TiB"}
	for len(units) > 1 && bytes > 0 && bytes%1024 == 0 {
		bytes /= 1024
		units = units[1:]
	}
	return fmt.Sprint(bytes, " ", units[0])
}

// WithField returns a copy with one more extra element.
func (e *Error) WithField(name, value string) *Error {
	c := e.clone()
	c.Fields = append(c.Fields[:len(c.Fields):len(c.Fields)], Field{name, value})
	return c
}

// WithHeader returns a copy with another response header.
func (e *Error) WithHeader(name, value string) *Error {
	c := e.clone()
	c.Header = append(c.Header[:len(c.Header):len(c.Header)], Field{name, value})
	return c
}

// Wrap returns a copy with a cause.
func (e *Error) Wrap(cause error) *Error {
	c := e.clone()
	c.Err = cause
	return c
}

// Argument returns InvalidArgument as on AWS: with a message, and the name and value of the
// argument.
func Argument(name, value, message string) *Error {
	return InvalidArgument.With(message).WithField("ArgumentName", name).WithField("ArgumentValue", value)
}

func (e *Error) clone() *Error {
	c := *e
	return &c
}

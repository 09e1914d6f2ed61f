package s3err_test

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

func TestIsByCode(t *testing.T) {
	err := fmt.Errorf("put: %w", s3err.NoSuchKey.With("gone").WithField("Key", "k").Wrap(io.EOF))
	switch {
	case !errors.Is(err, s3err.NoSuchKey):
		t.Errorf("got %v, want %v", err, s3err.NoSuchKey)
	case errors.Is(err, s3err.NoSuchBucket):
		t.Errorf("%v counts as NoSuchBucket, want only NoSuchKey", err)
	case !errors.Is(err, io.EOF):
		t.Errorf("got %v, want %v", err, io.EOF)
	}
	if got := err.Error(); got != "put: NoSuchKey: gone: EOF" {
		t.Errorf("got %q", got)
	}
}

// TestImmutable: shared errors do not change, and copies do not share fields.
func TestImmutable(t *testing.T) {
	a := s3err.NoSuchKey.WithField("A", "1")
	b, c := a.WithField("B", "2"), a.WithField("C", "3")
	switch {
	case len(a.Fields) != 1:
		t.Errorf("len(a.Fields) = %v, want 1", len(a.Fields))
	case b.Fields[1].Name != "B":
		t.Errorf("b.Fields[1].Name = %q, want %q", b.Fields[1].Name, "B")
	case c.Fields[1].Name != "C":
		t.Errorf("c.Fields[1].Name = %q, want %q", c.Fields[1].Name, "C")
	}
	_ = s3err.NoSuchKey.Withf("%d", 5)
	switch e := s3err.NoSuchKey; {
	case e.Message != "The specified key does not exist.":
		t.Errorf("e.Message = %q, want %q", e.Message, "The specified key does not exist.")
	case e.Fields != nil:
		t.Errorf("e.Fields = %v, want nil", e.Fields)
	case e.Status != 404:
		t.Errorf("e.Status = %v, want 404", e.Status)
	case e.Err != nil:
		t.Errorf("e.Err = %v, want nil", e.Err)
	}
}

func TestArgument(t *testing.T) {
	e := s3err.Argument("max-keys", "x", "bad")
	switch {
	case e.Code != "InvalidArgument":
		t.Errorf("e.Code = %q, want %q", e.Code, "InvalidArgument")
	case e.Status != 400:
		t.Errorf("e.Status = %v, want 400", e.Status)
	case e.Message != "bad":
		t.Errorf("e.Message = %q, want %q", e.Message, "bad")
	case fmt.Sprint(e.Fields) != "[{ArgumentName max-keys} {ArgumentValue x}]":
		t.Errorf("fmt.Sprint(e.Fields) = %q, want %q", fmt.Sprint(e.Fields), "[{ArgumentName max-keys} {ArgumentValue x}]")
	}
}

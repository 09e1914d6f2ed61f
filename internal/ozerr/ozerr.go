// Package ozerr defines the error type of the project. Its errors have a code, which is kept
// when they are sent to other processes or stored in the raft log. So callers test the code and
// never parse text. If Ozone has a result name of the OM or the datanode for an error, the code
// is the same.
package ozerr

import (
	"context"
	"errors"
	"fmt"
)

// Code identifies the kind of an error.
type Code string

// Error is an error with a code. Detail contains further data for programs: for NotLeader the address
// of the leader, for Unavailable this address or Busy, for DiskFull advice that any user may see.
type Error struct {
	Code    Code
	Message string
	Detail  string
	Reason  Code  // more precise than Code, for the few callers who care; usually ""
	Err     error // cause, not sent over the wire
}

// New returns an Error. It formats the message like fmt.Sprintf.
func New(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// Wrap adds a code and a description of the operation to err. If err already has a code, Wrap
// keeps it, because it is more precise. It returns nil if err is nil.
func Wrap(code Code, err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	msg := fmt.Sprintf(format, args...)
	if inner, ok := errors.AsType[*Error](err); ok {
		return &Error{Code: inner.Code, Message: msg + ": " + inner.Message, Detail: inner.Detail,
			Reason: inner.Reason, Err: err}
	}
	return &Error{Code: code, Message: msg + ": " + err.Error(), Err: err}
}

// Because sets the Reason of an error that New or Wrap has just made, and returns the error.
func Because(reason Code, err error) error {
	if e, ok := errors.AsType[*Error](err); ok {
		e.Reason = reason
	}
	return err
}

// Error returns `CODE message`, as Ozone's command line prints errors.
func (e *Error) Error() string {
	if e.Message == "" {
		return string(e.Code)
	}
	return string(e.Code) + " " + e.Message
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Is makes errors.Is(err, ozerr.KeyNotFound) true for any Error with this code or reason.
func (e *Error) Is(target error) bool {
	c, ok := target.(Code)
	return ok && (c == e.Code || (c != "" && c == e.Reason))
}

// Error implements error, so that errors.Is accepts a Code as its target.
func (c Code) Error() string { return string(c) }

// Ended returns the error of an operation that ended with ctx: Timeout or Canceled.
func Ended(ctx context.Context, operation string) *Error {
	return &Error{Code: CodeOf(ctx.Err()), Message: operation + ": " + ctx.Err().Error(), Err: ctx.Err()}
}

// CodeOf returns the code of err, Timeout or Canceled for the error of a context, Internal for
// others without a code, and "" for nil.
func CodeOf(err error) Code {
	if err == nil {
		return ""
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	if c, ok := errors.AsType[Code](err); ok {
		return c
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return Timeout
	case errors.Is(err, context.Canceled):
		return Canceled
	}
	return Internal
}

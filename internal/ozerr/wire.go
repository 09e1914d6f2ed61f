package ozerr

import (
	"errors"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// ToProto converts err to the message for responses and results in the log. nil stays nil.
func ToProto(err error) *commonpb.Error {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return &commonpb.Error{Code: string(e.Code), Message: e.Message, Detail: e.Detail, Reason: string(e.Reason)}
	}
	return &commonpb.Error{Code: string(CodeOf(err)), Message: err.Error()}
}

// FromProto is the inverse of ToProto.
func FromProto(p *commonpb.Error) error {
	if p == nil || p.Code == "" {
		return nil
	}
	return &Error{Code: Code(p.Code), Message: p.Message, Detail: p.Detail, Reason: Code(p.Reason)}
}

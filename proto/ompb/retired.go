package ompb

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// The fields with which "ozone admin revoke" of rc.2 has reverted changes.
const (
	closeOpeningsField = 1612 // of Request
	revokedField       = 3    // of ChangeIAM
)

// HasRetiredField reports whether an earlier version has made the request, and this version cannot apply it with the
// same result.
//
// A release that retires another field must also change the file name in raftnode's journalCheckedFile. Otherwise the
// marker of an earlier release skips the check, and a lost table cannot be rebuilt until the journal's next base.
func (r *Request) HasRetiredField() bool {
	if change := r.GetChangeIam(); change != nil {
		return hasUnknownField(change, revokedField)
	}
	return r.Op == nil && hasUnknownField(r, closeOpeningsField)
}

func hasUnknownField(m proto.Message, wanted protowire.Number) bool {
	rest := m.ProtoReflect().GetUnknown()
	for {
		number, _, size := protowire.ConsumeField(rest)
		if size < 0 { // no further field
			return false
		}
		if number == wanted {
			return true
		}
		rest = rest[size:]
	}
}

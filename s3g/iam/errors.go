package iam

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// Error is an error of IAM or STS, with AWS's code.
type Error struct {
	Status        int
	Code, Message string
}

// Error implements error.
func (e *Error) Error() string { return e.Code + ": " + e.Message }

func fail(status int, code, format string, args ...any) error {
	return &Error{Status: status, Code: code, Message: fmt.Sprintf(format, args...)}
}

var errAnonymous = fail(http.StatusForbidden, "MissingAuthenticationToken", "Request is missing Authentication Token")

func noSuchEntity(what, name string) error {
	return fail(http.StatusNotFound, "NoSuchEntity", "The %s with name %s cannot be found.", what, name)
}

func alreadyExists(what, name string) error {
	return fail(http.StatusConflict, "EntityAlreadyExists", "%s with name %s already exists.", what, name)
}

func deleteConflict(format string, args ...any) error {
	return fail(http.StatusConflict, "DeleteConflict", "Cannot delete entity, "+format, args...)
}

func limitExceeded(what string, limit int) error {
	return fail(http.StatusConflict, "LimitExceeded", "Cannot exceed quota for %s: %d", what, limit)
}

func invalid(format string, args ...any) error {
	return fail(http.StatusBadRequest, "ValidationError", format, args...)
}

func accessDenied(format string, args ...any) error {
	return fail(http.StatusForbidden, "AccessDenied", format, args...)
}

// codes maps S3 errors about signatures and credentials to IAM's codes.
var codes = map[string]string{
	"InvalidAccessKeyId": "InvalidClientTokenId", "InvalidToken": "InvalidClientTokenId",
	"RequestTimeTooSkewed": "SignatureDoesNotMatch", "XAmzContentSHA256Mismatch": "SignatureDoesNotMatch",
	"AuthorizationHeaderMalformed": "IncompleteSignature", "AuthorizationQueryParametersError": "IncompleteSignature",
	"SlowDown": "Throttling", "InternalError": "ServiceFailure",
	"InvalidArgument": "ValidationError", "InvalidRequest": "ValidationError",
}

// AsError returns err as an error of IAM, nil if it is not about a user or a policy.
func AsError(err error) *Error {
	var e *Error
	var m *authz.Malformed
	code := ozerr.CodeOf(err)
	ofIAMOrPolicy := errors.As(err, &e) || errors.As(err, &m)
	aboutUser := code == ozerr.UserNotFound || code == ozerr.UserAlreadyExists
	if ofIAMOrPolicy || aboutUser {
		return errorOf(err)
	}
	return nil
}

// HasCode reports whether err is an error of IAM with that code.
func HasCode(err error, code string) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Code == code
}

// errorOf converts err to an error of IAM.
func errorOf(err error) *Error {
	var e *Error
	var s3 *s3err.Error
	var m *authz.Malformed
	switch {
	case errors.As(err, &e):
		return e
	case errors.As(err, &m):
		return &Error{http.StatusBadRequest, "MalformedPolicyDocument", m.Message}
	case errors.As(err, &s3):
		code := cmp.Or(codes[s3.Code], s3.Code)
		status := s3.Status
		if code == "InvalidClientTokenId" || code == "ExpiredToken" {
			status = http.StatusForbidden
		}
		return &Error{status, code, s3.Message}
	}
	if refused, ok := errors.AsType[*ozerr.Error](err); ok && refused.Code == ozerr.InvalidArgument {
		return &Error{http.StatusBadRequest, "ValidationError",
			"The request has an invalid value: " + refused.Message + "."}
	}
	switch ozerr.CodeOf(err) {
	case ozerr.Unavailable, ozerr.Timeout, ozerr.NotLeader, ozerr.Canceled:
		return &Error{http.StatusServiceUnavailable, "ServiceUnavailable",
			"The request has failed due to a temporary failure of the server."}
	case ozerr.UserNotFound:
		return &Error{http.StatusNotFound, "NoSuchEntity", "The user cannot be found."}
	case ozerr.UserAlreadyExists:
		return &Error{http.StatusConflict, "EntityAlreadyExists", "The user or the access key already exists."}
	case ozerr.InvalidRequest:
		return &Error{http.StatusBadRequest, "ValidationError", "The request has an invalid value."}
	case ozerr.QuotaExceeded:
		return &Error{http.StatusConflict, "LimitExceeded", "This user has changed too many settings. Try again later."}
	case ozerr.DiskFull:
		return &Error{http.StatusServiceUnavailable, "ServiceUnavailable", "The disk of the server is full."}
	}
	return &Error{http.StatusInternalServerError, "ServiceFailure",
		"The request processing has failed because of an unknown error."}
}

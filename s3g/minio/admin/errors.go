package admin

import (
	"cmp"
	"encoding/json"
	"net/http"

	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// errVersion is the error for other versions of the API. Newer clients then need an environment
// variable.
var errVersion = &s3err.Error{
	Code: "XMinioAdminVersionMismatch", Status: http.StatusUpgradeRequired,
	Message: "This server has version v3 of MinIO's admin API. Set MADMIN_API_VERSION=v3 for newer clients.",
}

// errOpenMode is the error for documents that are encrypted with the caller's secret, which open mode
// does not know.
var errOpenMode = &s3err.Error{Code: api.OpenMode, Status: http.StatusBadRequest,
	Message: "The store is in open mode: any access key may do everything, and users have no secrets. " +
		"Turn on secure mode (ozone.security.enabled=true) to manage users."}

// codes maps IAM errors to MinIO's codes. NoSuchEntity depends on what is missing.
var codes = map[string]string{
	"NoSuchEntity": "XMinioAdminNoSuchUser", "MalformedPolicyDocument": "XMinioMalformedIAMPolicy",
	"EntityAlreadyExists": "XMinioAdminResourceAlreadyExists", "DeleteConflict": "XMinioAdminResourceInUse",
}

// minioError converts errors of IAM to those of MinIO. Other errors are the same as for S3.
func (c *call) minioError(err error) error {
	e := iam.AsError(err)
	if e == nil {
		return err
	}
	code := cmp.Or(codes[e.Code], e.Code)
	// IAM has one code for all missing entities, whereas MinIO has one for each kind. If the request is about a group,
	// assume that the group is what is missing.
	if e.Code == "NoSuchEntity" && c.Form.Has("GroupName") {
		code = "XMinioAdminNoSuchGroup"
	}
	return &s3err.Error{Code: code, Message: e.Message, Status: e.Status}
}

func noSuchPolicy(name string) error {
	return &s3err.Error{Code: "XMinioAdminNoSuchPolicy", Message: "The canned policy does not exist: " + name,
		Status: http.StatusNotFound}
}

// errorDocument returns the document of an error in the form of MinIO.
func errorDocument(h http.Header, e *s3err.Error, resource, requestID string) []byte {
	h["Content-Type"] = request.JSONType
	doc, err := json.Marshal(map[string]string{
		"Code": e.Code, "Message": e.Message, "Resource": resource, "RequestId": requestID, "HostId": requestID,
	})
	if err != nil { // strings can always be encoded
		panic(err)
	}
	return doc
}

package cli

import "github.com/minio/minio-go/v7/pkg/policy"

// AnonymousAccess lists the words for what anonymous users may do.
var AnonymousAccess = map[string]policy.BucketPolicy{
	"private": policy.BucketPolicyNone, "none": policy.BucketPolicyNone,
	"download": policy.BucketPolicyReadOnly, "upload": policy.BucketPolicyWriteOnly,
	"public": policy.BucketPolicyReadWrite,
}

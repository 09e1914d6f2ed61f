package iam

import (
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

// BuiltInPolicy returns the built-in policy with that name, even if an imported one hides it; nil if there is none.
func BuiltInPolicy(name string) *Policy { return awsPolicies()[name] }

// awsPolicies returns the built-in policies by name: those of AWS that are useful for this store,
// one for the past of buckets, and those of MinIO, in its language.
var awsPolicies = sync.OnceValue(func() map[string]*Policy {
	const allow, onBuckets = `{"Effect":"Allow","Action":`, `,"Resource":["arn:aws:s3:::*"]}`
	aws := func(actions string) string {
		return `{"Version":"2012-10-17","Statement":[` + allow + actions + `,"Resource":"*"}]}`
	}
	minio := func(statements string) string {
		return `{"Version":"` + authz.MinIOVersion + `","Statement":[` + statements + `]}`
	}
	all := map[string]*Policy{}
	for name, text := range map[string]string{
		"AdministratorAccess": aws(`"*"`),
		"AmazonS3FullAccess":  aws(`["s3:*","s3-object-lambda:*"]`),
		"AmazonS3ReadOnlyAccess": aws(`["s3:Get*","s3:List*","s3:Describe*",` +
			`"s3-object-lambda:Get*","s3-object-lambda:List*"]`),
		"IAMFullAccess":     aws(`"iam:*"`),
		"IAMReadOnlyAccess": aws(`["iam:Get*","iam:List*","iam:Simulate*"]`),

		"OzoneHistoryAccess": aws(`["` + authz.ReadHistory + `","` + authz.Undo + `"]`),

		"readonly":  minio(allow + `["s3:GetBucketLocation","s3:GetObject"]` + onBuckets),
		"writeonly": minio(allow + `["s3:PutObject"]` + onBuckets),
		"readwrite": minio(allow + `["s3:*"]` + onBuckets),
		"diagnostics": minio(allow + `["admin:BandwidthMonitor","admin:ConsoleLog","admin:OBDInfo",` +
			`"admin:Profiling","admin:Prometheus","admin:ServerInfo","admin:ServerTrace","admin:TopLocksInfo"]` +
			onBuckets),
		"consoleAdmin": minio(allow + `["admin:*"]},` + allow + `["kms:*"]},` + allow + `["s3:*"]` + onBuckets),
	} {
		created := time.Date(2015, 2, 6, 18, 40, 0, 0, time.UTC)
		all[name] = &Policy{
			Name: name, Path: "/", ID: derivedID("ANPA", name, idLength), Created: created, Updated: created,
			Versions: []Version{{Number: 1, Document: text, Created: created}}, Default: 1, Next: 2,
			aws: true, parsed: parseOrDenyAll(text, authz.ParseIdentity),
		}
	}
	return all
})

package cli

import "github.com/mini-ozone/mini-ozone/s3g/access/authz"

// AnonymousAccess lists the words for what anonymous users may do.
var AnonymousAccess = map[string]authz.Rights{
	"private":  {},
	"none":     {},
	"download": {Read: true, List: true},
	"upload":   {Write: true},
	"public":   {Read: true, List: true, Write: true},
}

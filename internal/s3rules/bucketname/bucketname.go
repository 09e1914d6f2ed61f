// Package bucketname checks the names of buckets and volumes.
package bucketname

import (
	"net/netip"
	"strings"
)

// S3Volume is Ozone's name for the volume of S3 buckets. Here it stands for the buckets of all volumes that S3
// clients can use, in the paths that people see and type.
const S3Volume = "s3v"

// PathVolume returns the volume of a bucket in such paths.
func PathVolume(volume string, s3 bool) string {
	if s3 {
		return S3Volume
	}
	return volume
}

// Valid reports whether name follows the rules for volumes and buckets: Ozone's rules for
// resource names, which are S3's rules for buckets
// (https://docs.aws.amazon.com/AmazonS3/latest/userguide/bucketnamingrules.html). All oms of a
// cluster must return the same result, so a change of these rules needs an upgrade plan.
func Valid(name string) bool {
	if len(name) < 3 || len(name) > 63 {
		return false
	}
	for label := range strings.SplitSeq(name, ".") {
		validEnds := label != "" && strings.Trim(label, "-") == label
		validCharacters := strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-") == ""
		if !validEnds || !validCharacters {
			return false
		}
	}
	addr, err := netip.ParseAddr(name)
	return err != nil || !addr.Is4()
}

// ValidS3 reports whether name is valid for an S3 bucket. In addition to Valid, it refuses the
// prefixes and suffixes that AWS reserves.
func ValidS3(name string) bool {
	for _, prefix := range []string{"xn--", "sthree-", "amzn-s3-demo-"} {
		if strings.HasPrefix(name, prefix) {
			return false
		}
	}
	for _, suffix := range []string{"-s3alias", "--ol-s3", ".mrap", "--x-s3", "--table-s3"} {
		if strings.HasSuffix(name, suffix) {
			return false
		}
	}
	return Valid(name)
}

package s3import

import (
	"fmt"

	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

// usablePolicy converts one of MinIO's bucket policies for the destination. Statements about particular users are left
// out, because they have no effect on MinIO. omitted describes those statements for the operator.
func usablePolicy(doc []byte) (usable []byte, omitted []string, err error) {
	usable, numbers, err := authz.BucketFromMinIO(doc)
	for _, n := range numbers {
		omitted = append(omitted, fmt.Sprintf("statement %d (for certain users) of the policy", n))
	}
	return usable, omitted, err
}

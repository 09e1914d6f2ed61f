package exhaustion

import (
	"fmt"
	"net/http"

	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// importAttacks send the densest zip files that fit, after one that does not. Each entry is reported as a failure.
func importAttacks() map[string]attack {
	all := map[string]attack{}
	for _, o := range []struct {
		path          string
		export        func(n int) []api.Document
		fits, tooMany int
		refusal       int
	}{
		{"import-iam", longName, 8_000_000, 60_000_000, http.StatusBadRequest},
		{"import-iam-v2", emptyEntries("stsuser_mappings.json"), 60_000, 2_000_000, 0},
		{"import-iam-dry-run", emptyEntries("svcaccts.json"), 60_000, 2_000_000, 0},
		{"import-bucket-metadata", emptyFiles, 30_000, 100_000, 0},
	} {
		all[adminName(o.path)] = func(s *server) call {
			request := func(n int) call {
				zipped, err := api.Zip(o.export(n))
				s.check(err)
				return put(adminPath+o.path, string(zipped))
			}
			s.must(request(o.tooMany).refused(http.StatusBadRequest))
			return request(o.fits).refused(o.refusal)
		}
	}
	return all
}

func longName(n int) []api.Document {
	return []api.Document{{Name: "iam-assets/stsuser_mappings.json", Content: []byte(`{"` + fill(n) + `":{}}`)}}
}

func emptyEntries(file string) func(n int) []api.Document {
	return func(n int) []api.Document {
		return []api.Document{{Name: "iam-assets/" + file, Content: []byte("{" + series(n, `"#":{}`, ",") + "}")}}
	}
}

// emptyFiles are of buckets with invalid names. A bucket has ten, so that an import ends within the time of a flood.
func emptyFiles(n int) []api.Document {
	files := append([]string{"replication.xml"}, api.BucketFiles...)
	all := make([]api.Document, n)
	for i := range all {
		all[i].Name = fmt.Sprint("_", i/len(files), "/", files[i%len(files)])
	}
	return all
}

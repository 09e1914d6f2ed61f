package revert

import "testing"

func TestRenamePolicy(t *testing.T) {
	for from, want := range map[string]string{
		`"Resource":"arn:aws:s3:::old"`:                                `"Resource":["arn:aws:s3:::1new"]`,
		`"Resource":["arn:aws:s3:::old/old/a:b/*"]`:                    `"Resource":["arn:aws:s3:::1new/old/a:b/*"]`,
		`"Resource":"arn:aws:s3:::\u006fld\/${aws:x}/*"`:               `"Resource":["arn:aws:s3:::1new/${aws:x}/*"]`,
		`"NotResource":"arn:*:s3:*:*:o?d/x"`:                           `"NotResource":["arn:*:s3:*:*:1new/x"]`,
		`"Resource":["arn:aws:s3:::ol*","arn:aws:s3:::*/x"]`:           `"Resource":["arn:aws:s3:::1new*","arn:aws:s3:::1new*/x"]`,
		`"Condition":{"ArnLike":{"aws:SourceArn":"arn:aws:s3:::old"}}`: `"Condition":{"ArnLike":{"aws:SourceArn":"arn:aws:s3:::old"}}`,
	} {
		got, err := RenamePolicy([]byte(`{"Statement":{`+from+`},"Version":"2012-10-17"}`), "1new")
		if want := `{"Statement":[{` + want + `}],"Version":"2012-10-17"}`; string(got) != want || err != nil {
			t.Errorf("got %s, %v; want %s", got, err, want)
		}
	}
}

package console

import (
	"archive/zip"
	"bytes"
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// consoleTypedText checks that text and dates mean what the user has typed, in a store that verifies signatures.
func consoleTypedText(t *testing.T, ctx context.Context) {
	c := ozonetest.Start(t, ozonetest.Secure(), ozonetest.Set("mini.s3g.root.access.key", "admin"),
		ozonetest.Set("mini.s3g.root.secret.key", "admin-password"))
	s3 := s3raw.New(c.Endpoint())
	s3.Sign = s3raw.SignAs("admin", "admin-password")
	s3.Do(t.Context(), http.MethodPut, "/texts", nil, "X-Amz-Bucket-Object-Lock-Enabled", "true")
	s3.Do(t.Context(), http.MethodPut, "/texts/a", nil,
		"X-Amz-Meta-Raw", "voilà", "X-Amz-Meta-Old", "caf\xe9", "X-Amz-Meta-Word", "=?ISO-8859-1?Q?d=E9j=E0_vu?=")
	s3.MustPut(t, "/texts/two%0Alines/b%0D", []byte("b"))
	b := newTab(t, ctx)
	_, err := chromedp.Call(b.ctx, emulation.SetTimezoneOverride,
		emulation.SetTimezoneOverrideParams{TimezoneID: "America/Los_Angeles"})
	check(t, err)
	b.open(c.Endpoint() + "/_console/")
	b.fill("Access key", "admin")
	b.fill("Secret key", "admin-password")
	b.click("Sign in")
	b.sees("texts")
	openSection := func(name string) {
		b.open(c.Endpoint() + "/_console/?bucket=texts&object=a")
		b.click(name)
	}
	const hasInput = "Array.from(document.querySelectorAll('input')).some(i => i.value === %s)"

	openSection("Metadata")
	b.fill("Content disposition", `attachment; filename="日本.txt"`)
	b.within("dialog").click("Add")
	b.within(".pair:last-child").fill("Name", "été")
	b.within(".pair:last-child").fill("Value", "é 日本")
	b.click("Save")
	b.sees("cannot be a name of metadata")
	b.within(".pair:last-child").fill("Name", "typed")
	b.click("Save")
	b.sees("The metadata was saved.")
	openSection("Metadata")
	for _, text := range []string{`attachment; filename="日本.txt"`, "é 日本", "voilà", "café", "déjà vu"} {
		b.waits(hasInput, text)
	}
	b.shot("metadata-text")
	got := s3.Do(t.Context(), http.MethodHead, "/texts/a", nil).Header
	for name, want := range map[string]string{
		"X-Amz-Meta-Typed": "=?UTF-8?B?w6kg5pel5pys?=", "X-Amz-Meta-Raw": "voilà", "X-Amz-Meta-Old": "caf\xe9",
		"Content-Disposition": `attachment; filename="日本.txt"`,
	} {
		if got.Get(name) != want {
			t.Errorf("%s: got %q, want %q", name, got.Get(name), want)
		}
	}

	openSection("Protection")
	b.choose("Retention", "Governance")
	check(t, chromedp.Do(b.ctx, chromedp.Evaluate[chromedp.Void](
		`document.querySelector('input[type=date]').value = '2099-03-01'`)))
	b.click("Save")
	b.sees("Saved.")
	const endOfDay = "2099-03-02T07:59:59"
	if _, retention, _ := s3.Get("/texts/a?retention"); !strings.Contains(string(retention), endOfDay) {
		t.Errorf("got the retention %s, want one until %s", retention, endOfDay)
	}
	openSection("Protection")
	b.waits(hasInput, "2099-03-01")

	b.open(c.Endpoint() + "/_console/?bucket=texts")
	b.click("Select two\nlines/")
	content := b.download("Download")
	z, err := zip.NewReader(bytes.NewReader(content), int64(len(content)))
	check(t, err)
	if want := "two\nlines/b\r"; len(z.File) != 1 || z.File[0].Name != want {
		t.Errorf("got an archive with %v, want %q", z.File, want)
	}
}

package console

import (
	"context"
	"net/http"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// consoleTables undoes the overwrite of a table whose new files have other names, with each of the two choices.
func consoleTables(t *testing.T, ctx context.Context) {
	c := ozonetest.Start(t)
	s3 := s3raw.New(c.Endpoint())
	wantStatus := func(method, path string, status int) {
		t.Helper()
		check(t, s3.Do(t.Context(), method, path, nil).Expect(status))
	}
	b := newTab(t, ctx)
	overwriteAndUndo := func(bucket string) {
		s3.MustPut(t, "/"+bucket, nil)
		s3.MustPut(t, "/"+bucket+"/sales/old.parquet", []byte("old"))
		wantStatus(http.MethodDelete, "/"+bucket+"/sales/old.parquet", http.StatusNoContent)
		s3.MustPut(t, "/"+bucket+"/sales/new.parquet", []byte("new"))
		s3.MustPut(t, "/"+bucket+"/customers/new.parquet", []byte("new"))
		b.open(c.Endpoint() + "/_console/?bucket=" + bucket)
		b.click("Undo…")
		b.sees("1 newer object stays beside the restored ones in sales/: sales/new.parquet.")
	}
	wantOldTable := func(bucket string) {
		b.sees("1 newer object deleted.")
		s3.MustGet(t, "/"+bucket+"/sales/old.parquet", []byte("old"))
		wantStatus(http.MethodGet, "/"+bucket+"/sales/new.parquet", http.StatusNotFound)
		s3.MustGet(t, "/"+bucket+"/customers/new.parquet", []byte("new"))
	}

	overwriteAndUndo("returned")
	b.shot("undo-table")
	b.click("Return sales/ to how it was")
	b.sees("1 newer object will be deleted.")
	b.shot("undo-table-exact")
	b.click("Restore")
	wantOldTable("returned")

	overwriteAndUndo("mixed")
	b.click("Restore")
	b.sees("1 object restored. 1 newer object stays")
	s3.MustGet(t, "/mixed/sales/new.parquet", []byte("new"))
	b.shot("undo-table-result")
	b.click("Return sales/ to how it was…")
	b.sees("1 newer object will be deleted.")
	b.click("Restore")
	wantOldTable("mixed")
}

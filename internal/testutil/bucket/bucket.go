// Package bucket serves as much of S3's API as the file store uses, so that tests can put a bucket
// behind a slow link. It checks no signatures.
package bucket

import (
	"bufio"
	"crypto/rand"
	"encoding/xml"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// A Dir keeps the objects of one bucket, whatever its name, as files in a directory.
type Dir string

const uploads = ".uploads"

func (d Dir) path(names ...string) string {
	return filepath.Join(string(d), filepath.Clean("/"+filepath.Join(names...)))
}

// ServeHTTP takes requests in path style.
func (d Dir) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	query := r.URL.Query()
	upload := query.Get("uploadId")
	w.Header().Set("ETag", `"0"`)
	var err error
	switch {
	case query.Has("location"):
		fmt.Fprint(w, "<LocationConstraint>us-east-1</LocationConstraint>")
	case query.Has("uploads") && r.Method == http.MethodGet:
		fmt.Fprint(w, "<ListMultipartUploadsResult/>")
	case query.Has("uploads"):
		fmt.Fprintf(w, "<InitiateMultipartUploadResult><UploadId>%s</UploadId></InitiateMultipartUploadResult>", rand.Text())
	case key == "":
		err = d.list(w, query.Get("prefix"))
	case r.Method == http.MethodPut && upload != "":
		err = d.write(d.path(uploads, upload, query.Get("partNumber")), contentOf(r))
	case r.Method == http.MethodPut:
		err = d.write(d.path(key), contentOf(r))
	case r.Method == http.MethodPost:
		err = d.complete(w, key, upload)
	case r.Method == http.MethodDelete:
		if upload != "" {
			key = uploads + "/" + upload
		}
		err = os.RemoveAll(d.path(key))
		w.WriteHeader(http.StatusNoContent)
	default:
		d.get(w, r, key)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func contentOf(r *http.Request) io.Reader {
	if strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING") {
		return httputil.NewChunkedReader(bufio.NewReader(r.Body))
	}
	return r.Body
}

func (d Dir) get(w http.ResponseWriter, r *http.Request, key string) {
	f, err := os.Open(d.path(key))
	if err != nil {
		http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
		return
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && isArchived(info) && r.Method == http.MethodGet {
		http.Error(w, "<Error><Code>InvalidObjectState</Code></Error>", http.StatusForbidden)
		return
	}
	http.ServeContent(w, r, "", time.Now(), f)
}

// SetArchived moves the object in a file to cold storage, or back. Writing the object also ends that.
func SetArchived(path string, archived bool) error {
	if archived {
		return os.Chmod(path, 0o444)
	}
	return os.Chmod(path, 0o644)
}

func isArchived(info fs.FileInfo) bool { return info.Mode()&0o200 == 0 }

func storageClass(info fs.FileInfo) string {
	if isArchived(info) {
		return "GLACIER"
	}
	return "STANDARD"
}

// write creates a file in one step.
func (d Dir) write(path string, content io.Reader) error {
	for _, dir := range []string{d.path(uploads), filepath.Dir(path)} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
	}
	f, err := os.Create(d.path(uploads, rand.Text()))
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := io.Copy(f, content); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

func (d Dir) complete(w io.Writer, key, upload string) error {
	defer os.RemoveAll(d.path(uploads, upload))
	var parts []io.Reader
	for n := 1; ; n++ {
		part, err := os.Open(d.path(uploads, upload, strconv.Itoa(n)))
		if err != nil {
			break
		}
		defer part.Close()
		parts = append(parts, part)
	}
	if err := d.write(d.path(key), io.MultiReader(parts...)); err != nil {
		return err
	}
	_, err := fmt.Fprint(w, "<CompleteMultipartUploadResult><Bucket>bucket</Bucket></CompleteMultipartUploadResult>")
	return err
}

func (d Dir) list(w io.Writer, prefix string) error {
	type object struct {
		Key          string
		Size         int64
		LastModified time.Time
		StorageClass string
	}
	var result struct {
		XMLName  xml.Name `xml:"ListBucketResult"`
		Contents []object
	}
	err := fs.WalkDir(os.DirFS(string(d)), ".", func(key string, entry fs.DirEntry, err error) error {
		if key == uploads {
			return fs.SkipDir
		}
		if err != nil || entry.IsDir() || !strings.HasPrefix(key, prefix) {
			return err
		}
		if info, err := entry.Info(); err == nil {
			result.Contents = append(result.Contents, object{key, info.Size(), info.ModTime().UTC(), storageClass(info)})
		}
		return nil
	})
	if err != nil {
		return err
	}
	return xml.NewEncoder(w).Encode(result)
}

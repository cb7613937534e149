package backups

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/master/filestore"
)

// A list is text. Each checksum covers all the lines above it, so the Info can be read alone:
//
//	meros-backup 1
//	INFO AS JSON
//	sha256 HEX
//	THE KEY OF EACH OBJECT: the head, the state, and Info.Files files
//	sha256 HEX
const (
	listMagic  = "meros-backup "
	listFormat = "1"
	sumPrefix  = "sha256 "
)

// writeList returns the final checksum.
func writeList(w io.Writer, info Info, files []fileName) (string, error) {
	header, err := json.Marshal(info)
	if err != nil {
		return "", err
	}
	if len(header) >= maxLine {
		return "", fmt.Errorf("the list's header has %d bytes (allowed: fewer than %d)", len(header), maxLine)
	}
	sum := sha256.New()
	buffered := bufio.NewWriter(w) // it keeps the first error for Flush
	both := io.MultiWriter(sum, buffered)
	fmt.Fprintf(both, "%s%s\n%s\n", listMagic, listFormat, header)
	fmt.Fprintf(both, "%s%x\n", sumPrefix, sum.Sum(nil))
	fmt.Fprintf(both, "%s\n%s\n", headKey(info), stateKey(info))
	for _, name := range files {
		fmt.Fprintln(both, name.key(info.Series))
	}
	final := hex.EncodeToString(sum.Sum(nil))
	fmt.Fprintf(both, "%s%s\n", sumPrefix, final)
	return final, buffered.Flush()
}

type listReader struct {
	in  *bufio.Reader
	sum hash.Hash
}

func newListReader(r io.Reader) *listReader {
	return &listReader{bufio.NewReaderSize(r, maxLine), sha256.New()}
}

func (r *listReader) line() (string, error) {
	line, err := r.in.ReadSlice('\n')
	switch {
	case err == io.EOF:
		return "", fmt.Errorf("%w: it ends too early", ErrDamaged)
	case errors.Is(err, bufio.ErrBufferFull):
		return "", fmt.Errorf("%w: a line has more than %d bytes", ErrDamaged, maxLine)
	case err != nil:
		return "", err
	}
	r.sum.Write(line)
	return string(line[:len(line)-1]), nil
}

func (r *listReader) expect(want, what string) error {
	line, err := r.line()
	if err == nil && line != want {
		return fmt.Errorf("%w: %s does not match", ErrDamaged, what)
	}
	return err
}

func (r *listReader) checksum() (string, error) {
	sum := hex.EncodeToString(r.sum.Sum(nil))
	return sum, r.expect(sumPrefix+sum, "its checksum")
}

func (r *listReader) header() (info Info, err error) {
	first, err := r.line()
	if err != nil {
		return info, err
	}
	format, isList := strings.CutPrefix(first, listMagic)
	if !isList {
		return info, fmt.Errorf("%w: it begins with %.20q, not with %q", ErrDamaged, first, listMagic)
	}
	header, err := r.line()
	if err != nil {
		return info, err
	}
	if _, err := r.checksum(); err != nil { // later formats keep these three lines
		return info, err
	}
	if format != listFormat {
		return info, fmt.Errorf("%w: it has format %.10q, and this program reads %q", ErrNewer, format, listFormat)
	}
	if err := json.Unmarshal([]byte(header), &info); err != nil {
		return info, fmt.Errorf("%w: its header: %v", ErrDamaged, err)
	}
	named := namePattern().MatchString(info.ID) && namePattern().MatchString(info.Series)
	if !named || info.Files < 0 || info.Files > maxFiles {
		return info, fmt.Errorf("%w: its header has an invalid ID, series or count of files", ErrDamaged)
	}
	return info, nil
}

// objects reads what follows the header, and returns the final checksum.
func (r *listReader) objects(info Info) (files []fileName, sum string, err error) {
	for _, key := range []string{headKey(info), stateKey(info)} {
		if err := r.expect(key, "the name of an object"); err != nil {
			return nil, "", err
		}
	}
	for range info.Files {
		line, err := r.line()
		if err != nil {
			return nil, "", err
		}
		name, ok := parseFileName(info.Series, line)
		if !ok {
			return nil, "", fmt.Errorf("%w: %.80q is not the name of a file's copy", ErrDamaged, line)
		}
		files = append(files, name)
	}
	if sum, err = r.checksum(); err != nil {
		return nil, "", err
	}
	if _, err := r.in.ReadByte(); err == nil {
		return nil, "", fmt.Errorf("%w: text follows its end", ErrDamaged)
	} else if err != io.EOF {
		return nil, "", err
	}
	return files, sum, nil
}

// A list is the content of a plain list.
type list struct {
	info  Info
	files []fileName
	sum   string
}

// readList reads the header, and with whole the rest too.
func readList(ctx context.Context, place filestore.Store, key string, whole bool) (l list, err error) {
	content, err := place.Get(ctx, key, 0)
	if err != nil {
		return l, fmt.Errorf("%.120q: %w", key, err)
	}
	defer content.Close()
	r := newListReader(content)
	l.info, err = r.header()
	if err == nil && listKey(l.info) != key {
		err = fmt.Errorf("%w: it is the list %s", ErrDamaged, listKey(l.info))
	}
	if err == nil && whole {
		l.files, l.sum, err = r.objects(l.info)
	}
	if err != nil {
		return l, fmt.Errorf("%s: %w", key, err)
	}
	return l, nil
}

// A Listing is the backups in a place.
type Listing struct {
	// Place says where they are.
	Place string
	// Backups are in order, the oldest first.
	Backups []Info
	// Unreadable has an error for each list that is damaged, archived or of a later format.
	Unreadable []error

	keys           []string // of all lists, sorted
	unreadableKeys []string // in the order of Unreadable
}

// List reads the header of each list. It fails if the place does, and ignores objects that are not
// named like a list, such as an editor's or a copying tool's.
func List(ctx context.Context, place filestore.Store) (Listing, error) {
	l := Listing{Place: place.String()}
	keys, err := listKeys(ctx, place)
	if err != nil {
		return l, fmt.Errorf("list the backups in %s: %w", place, err)
	}
	l.keys = keys
	for _, key := range keys {
		switch read, err := readList(ctx, place, key, false); {
		case err == nil:
			l.Backups = append(l.Backups, read.info)
		case errors.Is(err, ErrDamaged), errors.Is(err, ErrNewer), errors.Is(err, filestore.ErrArchived):
			l.Unreadable = append(l.Unreadable, err)
			l.unreadableKeys = append(l.unreadableKeys, key)
		case !errors.Is(err, fs.ErrNotExist): // or it has just been deleted
			return l, fmt.Errorf("list the backups in %s: %w", place, err)
		}
	}
	slices.SortFunc(l.Backups, compareAge)
	return l, nil
}

func listKeys(ctx context.Context, place filestore.Store) (keys []string, err error) {
	err = place.List(ctx, listsDir, func(key string, _ int64) {
		series, id, _ := strings.Cut(strings.TrimPrefix(key, listsDir), "/")
		if namePattern().MatchString(series) && namePattern().MatchString(id) {
			keys = append(keys, key)
		}
	})
	slices.Sort(keys)
	return keys, err
}

// Outdated reports whether the place answers, and has gained or lost a list. It reads none of them.
func (l Listing) Outdated(ctx context.Context, place filestore.Store) bool {
	keys, err := listKeys(ctx, place)
	return err == nil && !slices.Equal(keys, l.keys)
}

// Empty reports whether the place has no backup, not even a damaged one.
func (l Listing) Empty() bool { return len(l.Backups) == 0 && len(l.Unreadable) == 0 }

// Find returns the backup with an ID, or for "" the newest. It does not guess which that is if a
// list is unreadable, or if the backups are of several clusters.
func (l Listing) Find(id string) (Info, error) {
	if id == "" {
		return l.newest()
	}
	for _, info := range l.Backups {
		if strings.EqualFold(info.ID, id) {
			return info, nil
		}
	}
	for i, key := range l.unreadableKeys {
		if strings.HasSuffix(strings.ToLower(key), "/"+strings.ToLower(id)) {
			return Info{}, fmt.Errorf("backup %s in %s: %w", id, l.Place, l.Unreadable[i])
		}
	}
	return Info{}, fmt.Errorf("%w: %s has none with the ID %.40q", ErrNotFound, l.Place, id)
}

func (l Listing) newest() (Info, error) {
	if len(l.Unreadable) > 0 {
		return Info{}, fmt.Errorf("cannot tell which backup in %s is the newest, so name one: %w", l.Place, l.Unreadable[0])
	}
	if len(l.Backups) == 0 {
		return Info{}, fmt.Errorf("%w: %s has none", ErrNotFound, l.Place)
	}
	newest := l.Backups[len(l.Backups)-1]
	for _, other := range l.Backups {
		if other.ClusterID != newest.ClusterID {
			return Info{}, fmt.Errorf("%s has %w, %.200q, beside those of %.200q, so name a backup", l.Place, ErrForeign, other.ClusterID, newest.ClusterID)
		}
	}
	return newest, nil
}

// Unfinished returns the ID of the last backup that has no list and is no older than a listed one, or
// "". It is still being written, or its leader has stopped.
func (l Listing) Unfinished(ctx context.Context, place filestore.Store, listed Info) (id string, err error) {
	since := listed.Taken.UTC().Format(nameLayout)
	err = place.List(ctx, allDataDir, func(key string, _ int64) {
		dir := path.Dir(key)
		other := Info{Series: path.Base(path.Dir(dir)), ID: path.Base(dir)}
		isState := key == stateKey(other) && namePattern().MatchString(other.ID)
		if isState && other.ID >= since && !slices.Contains(l.keys, listKey(other)) {
			id = max(id, other.ID)
		}
	})
	return id, err
}

// CheckOwner refuses a place that has backups, but none of this cluster. So a stray backup does not
// lock out the cluster that was there first.
func (l Listing) CheckOwner(clusterID string) error {
	own := func(i Info) bool { return i.ClusterID == clusterID }
	if len(l.Backups) == 0 || slices.ContainsFunc(l.Backups, own) {
		return nil
	}
	return fmt.Errorf("%s has %w, %.200q, and this is %s; each cluster needs a place of its own", l.Place, ErrForeign, l.Backups[0].ClusterID, clusterID)
}

// InSeries returns the backups of one series, the oldest first.
func (l Listing) InSeries(series string) []Info {
	return slices.DeleteFunc(slices.Clone(l.Backups), func(i Info) bool { return i.Series != series })
}

// SeriesBegan returns a time by which the series of a listed backup had begun. The series' name has
// the second, which outlasts its first backups.
func (l Listing) SeriesBegan(of Info) time.Time {
	first := l.InSeries(of.Series)[0].Taken
	date, _, _ := strings.Cut(of.Series, "-")
	named, err := time.Parse(nameLayout, date)
	if began := named.Add(time.Second); err == nil && began.Before(first) {
		return began
	}
	return first
}

// A store that all nodes of a keyspace share, and that rejects older epochs. It is one SQLite file,
// so a node that freezes within a transaction blocks the others until it ends.

package main

import (
	"database/sql"
	"errors"
	"log"
	"time"

	pb "cadastre/gen/cadastre/v1"
	_ "github.com/mattn/go-sqlite3"
)

const schema = `
CREATE TABLE IF NOT EXISTS cluster (id TEXT);
-- A mark is the highest epoch of the positions from its start to the next mark.
CREATE TABLE IF NOT EXISTS marks (start BLOB PRIMARY KEY, epoch INTEGER);
INSERT OR IGNORE INTO marks VALUES (x'', 0);
CREATE TABLE IF NOT EXISTS entries (floor INTEGER, key BLOB, value BLOB, PRIMARY KEY (floor, key));
CREATE TABLE IF NOT EXISTS operations (
  floor INTEGER, key BLOB, id TEXT, at TEXT DEFAULT CURRENT_TIMESTAMP,
  PRIMARY KEY (floor, key, id));
CREATE INDEX IF NOT EXISTS operations_by_time ON operations (at);
`

const (
	bind       = "INSERT INTO cluster SELECT ? WHERE NOT EXISTS (SELECT * FROM cluster)"
	markAt     = "SELECT epoch FROM marks WHERE start <= ?1 ORDER BY start DESC LIMIT 1"
	splitMark  = "INSERT OR IGNORE INTO marks VALUES (?1, (" + markAt + "))"
	readMarks  = "SELECT min(epoch), max(epoch) FROM marks WHERE start >= ? AND start < ?"
	raiseMarks = "UPDATE marks SET epoch = ? WHERE start >= ? AND start < ?"
	record     = "INSERT OR IGNORE INTO operations (floor, key, id) VALUES (?, ?, ?)"
	forget     = "DELETE FROM operations WHERE at < datetime('now', '-1 day')"
	get        = "SELECT value FROM entries WHERE floor = ? AND key = ?"
	put        = "REPLACE INTO entries VALUES (?, ?, ?)"
)

const foreign = "the store is of cluster %s, not %s; check CADASTRE_ENDPOINTS, or use a new store"

var errStaleEpoch = errors.New("the store has a newer epoch")

type store struct{ db *sql.DB }

func openStore(path string) store {
	db, err := sql.Open("sqlite3", path+"?_txlock=immediate&_busy_timeout=60000&_sync=FULL")
	check(err)
	db.SetMaxOpenConns(1)
	_, err = db.Exec(schema)
	check(err)
	return store{db}
}

// take fences the ranges' earlier owners in one transaction, and says which passed the check.
func (s store) take(cluster string, ranges []*pb.OwnedRange) []bool {
	for isTaken := make([]bool, len(ranges)); ; time.Sleep(time.Second) {
		t, own := s.begin(), cluster
		// The epochs of another cluster would fence the store's own cluster out.
		t.exec(bind, cluster)
		if t.scan("SELECT id FROM cluster", nil, &own); own != cluster {
			log.Fatalf(foreign, own, cluster)
		}
		for at, held := range ranges {
			start, end := []byte(startOf(held.Span)), []byte(endOf(held.Span))
			t.exec(splitMark, start)
			t.exec(splitMark, end)
			var low, high uint64
			t.scan(readMarks, []any{start, end}, &low, &high)
			if isTaken[at] = high <= held.Epoch && low >= held.MustHoldEpoch; isTaken[at] {
				t.exec(raiseMarks, held.Epoch, start, end)
			} else if t.err == nil {
				log.Printf("refused epoch %d: the store has %d to %d", held.Epoch, low, high)
			}
		}
		if t.end() == nil {
			return isTaken
		}
		log.Print("the store has failed: ", t.err)
	}
}

// access writes the request's value if it has one, and returns what the key holds, or nil.
func (s store) access(held *pb.OwnedRange, r *request) (found []byte, err error) {
	t, key := s.begin(), []byte(r.key)
	var mark uint64
	if t.scan(markAt, []any{[]byte(r.position)}, &mark); mark > held.Epoch {
		t.err = errStaleEpoch
	}
	if r.value != nil {
		t.exec(forget)
		// A late repeat would otherwise undo the writes that have followed it.
		if r.operation == "" || t.exec(record, held.EpochFloor, key, r.operation) > 0 {
			t.exec(put, held.EpochFloor, key, r.value)
		}
	}
	t.scan(get, []any{held.EpochFloor, key}, &found)
	return found, t.end()
}

// A transaction skips every statement after its first error.
type transaction struct {
	tx  *sql.Tx
	err error
}

func (s store) begin() *transaction {
	tx, err := s.db.Begin()
	return &transaction{tx, err}
}

func (t *transaction) exec(query string, args ...any) (changedRows int64) {
	var result sql.Result
	if t.err == nil {
		result, t.err = t.tx.Exec(query, args...)
	}
	if t.err == nil {
		changedRows, t.err = result.RowsAffected()
	}
	return changedRows
}

func (t *transaction) scan(query string, args []any, columns ...any) {
	if t.err == nil {
		if err := t.tx.QueryRow(query, args...).Scan(columns...); err != sql.ErrNoRows {
			t.err = err
		}
	}
}

func (t *transaction) end() error {
	if t.err == nil {
		t.err = t.tx.Commit()
	} else if t.tx != nil {
		t.tx.Rollback()
	}
	return t.err
}

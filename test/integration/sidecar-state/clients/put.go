// Usage: put exact|usual URL NAME. Writes a row, and ignores a failure.
package main

import (
	"net/http"
	"net/url"
	"os"
	"strings"
)

func main() {
	name := url.PathEscape(os.Args[3])
	if os.Args[1] == "exact" {
		name = strings.ReplaceAll(name, "+", "%2B")
	}
	request, err := http.NewRequest("PUT", os.Args[2]+"/rows/"+name, strings.NewReader("value"))
	if err != nil {
		panic(err)
	}
	http.DefaultClient.Do(request)
}

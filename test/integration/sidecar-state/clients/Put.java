// Usage: Put HttpClient|HttpURLConnection exact|usual URL NAME. Writes a row, and ignores a failure.
import java.net.HttpURLConnection;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;

public class Put {
  public static void main(String[] args) throws Exception {
    String name = URLEncoder.encode(args[3], StandardCharsets.UTF_8);
    if (args[1].equals("exact")) name = name.replace("+", "%20");
    URI row = URI.create(args[2] + "/rows/" + name);
    if (args[0].equals("HttpClient")) {
      var request = HttpRequest.newBuilder(row).PUT(HttpRequest.BodyPublishers.ofString("value"));
      HttpClient.newHttpClient().send(request.build(), HttpResponse.BodyHandlers.discarding());
      return;
    }
    var connection = (HttpURLConnection) row.toURL().openConnection();
    connection.setRequestMethod("PUT");
    connection.setDoOutput(true);
    connection.getOutputStream().write("value".getBytes(StandardCharsets.UTF_8));
    connection.getResponseCode();
  }
}

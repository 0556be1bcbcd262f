import com.fasterxml.uuid.Generators;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.SQLException;

public class Jdbc {
  static String newId() {
    return Generators.timeBasedEpochGenerator().generate().toString();
  }

  static void pay(Connection connection, long orderId, String payload, String headers) throws SQLException {
    // SNIPPET
  }

  public static void main(String[] args) throws Exception {
    String url = "jdbc:%s://%s:%s/%s".formatted(args[0].replace("postgres", "postgresql"), args[1], args[2], args[3]);
    var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    try (Connection connection = DriverManager.getConnection(url, args[4], args[5])) {
      for (String line; (line = lines.readLine()) != null; ) {
        String[] event = line.split("\t");
        pay(connection, 42, event[0], event[1]);
        System.out.println("committed");
      }
    }
  }
}

import jakarta.persistence.Entity;
import jakarta.persistence.EntityManager;
import jakarta.persistence.Id;
import jakarta.persistence.LockModeType;
import jakarta.persistence.PersistenceContext;
import jakarta.persistence.Table;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;
import org.springframework.orm.jpa.JpaTransactionManager;
import org.springframework.orm.jpa.LocalContainerEntityManagerFactoryBean;
import org.springframework.orm.jpa.persistenceunit.PersistenceManagedTypes;
import org.springframework.orm.jpa.vendor.HibernateJpaVendorAdapter;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Transactional;

@EnableTransactionManagement
public class Spring {
  @Entity
  @Table(name = "orders")
  public static class Order {
    @Id long id;
    boolean paid;

    public void pay() {
      paid = true;
    }
  }

  public static class Payments {
    @PersistenceContext EntityManager entityManager;

    // SNIPPET
  }

  public static void main(String[] args) throws Exception {
    String url = "jdbc:%s://%s:%s/%s".formatted(args[0].replace("postgres", "postgresql"), args[1], args[2], args[3]);
    var factory = new LocalContainerEntityManagerFactoryBean();
    factory.setDataSource(new SingleConnectionDataSource(url, args[4], args[5], true));
    factory.setJpaVendorAdapter(new HibernateJpaVendorAdapter());
    factory.setManagedTypes(PersistenceManagedTypes.of(Order.class.getName()));
    var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    try (var context = new AnnotationConfigApplicationContext()) {
      context.registerBean(LocalContainerEntityManagerFactoryBean.class, () -> factory);
      context.register(Spring.class, JpaTransactionManager.class, Payments.class);
      context.refresh();
      for (String line; (line = lines.readLine()) != null; ) {
        String[] event = line.split("\t");
        context.getBean(Payments.class).pay(42, event[0], event[1]);
        System.out.println("committed");
      }
    }
  }
}

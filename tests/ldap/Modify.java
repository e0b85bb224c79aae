import java.util.ArrayList;
import java.util.Hashtable;
import java.util.Map;
import java.util.Scanner;
import javax.naming.Context;
import javax.naming.NamingException;
import javax.naming.directory.BasicAttribute;
import javax.naming.directory.DirContext;
import javax.naming.directory.InitialDirContext;
import javax.naming.directory.ModificationItem;

/**
 * Sends modify requests by JNDI, and prints the result code of each. Arguments: URL, bind DN and password.
 *
 * <p>A line of the input is a request: a DN and modifications, separated by semicolons. A modification is an action, an
 * attribute and values, separated by tabs.
 */
public class Modify {
    static final Map<String, Integer> ACTIONS = Map.of(
            "add", DirContext.ADD_ATTRIBUTE, "delete", DirContext.REMOVE_ATTRIBUTE, "replace", DirContext.REPLACE_ATTRIBUTE);

    public static void main(String[] arguments) throws NamingException {
        var settings = new Hashtable<String, String>();
        settings.put(Context.INITIAL_CONTEXT_FACTORY, "com.sun.jndi.ldap.LdapCtxFactory");
        settings.put(Context.PROVIDER_URL, arguments[0]);
        settings.put(Context.SECURITY_PRINCIPAL, arguments[1]);
        settings.put(Context.SECURITY_CREDENTIALS, arguments[2]);
        var directory = new InitialDirContext(settings);
        for (var input = new Scanner(System.in); input.hasNextLine(); ) {
            var parts = input.nextLine().split(";");
            var items = new ArrayList<ModificationItem>();
            for (int part = 1; part < parts.length; part++) {
                var words = parts[part].split("\t");
                var attribute = new BasicAttribute(words[1], true);
                for (int word = 2; word < words.length; word++) {
                    attribute.add(words[word]);
                }
                items.add(new ModificationItem(ACTIONS.get(words[0]), attribute));
            }
            try {
                directory.modifyAttributes(parts[0], items.toArray(new ModificationItem[0]));
                System.out.println(0);
            } catch (NamingException error) {
                // JNDI has the code only in the text: [LDAP: error code 16 - ...]
                System.out.println(error.getExplanation().replaceFirst("(?s).*error code (\\d+).*", "$1"));
            }
        }
        directory.close();
    }
}
